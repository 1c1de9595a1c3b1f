import fs from "node:fs"
import { fileURLToPath } from "node:url"
import { systemNamespace } from "../../../lab/objects.ts"
import { pollUntil } from "../../../lab/wait.ts"
import type { DevCluster } from "../../../dev-cluster/cluster.ts"
import { startNamespaceProxy } from "../../../dev-cluster/proxy.ts"
import { withParentDeathSignal } from "../../../dev-cluster/process.ts"

const rules = fileURLToPath(new URL("../../../deploy/chart/files/alerts.yaml", import.meta.url))
const port = 9090
const metricsPort = 9120

export interface Rule {
  readonly name: string
  readonly health: "ok" | "unknown" | "err"
  readonly lastError?: string
}

export interface Prometheus {
  /** Returns the number of series that match the query. Throws Prometheus' error if it cannot be evaluated. */
  series(query: string): Promise<number>
  rules(): Promise<readonly Rule[]>
  stop(): Promise<void>
}

/** Starts Prometheus on the control plane host. It scrapes all of Troupe's Pods over HTTPS with `token`. */
export async function startPrometheus(cluster: DevCluster, token: string): Promise<Prometheus> {
  const directory = `${cluster.layout.directory}/prometheus`
  fs.mkdirSync(directory)
  fs.writeFileSync(`${directory}/token`, token)
  const pods = ["--namespace", systemNamespace, "get", "pods", "--output=jsonpath={.items[*].status.podIP}"]
  const addresses = (await cluster.kubectl(pods)).trim().split(" ")
  const configuration = {
    global: { scrape_interval: "1s", evaluation_interval: "1s" },
    rule_files: [rules],
    scrape_configs: [
      {
        job_name: "troupe",
        scheme: "https",
        tls_config: { insecure_skip_verify: true },
        authorization: { credentials_file: `${directory}/token` },
        static_configs: [{ targets: addresses.map((address) => `${address}:${metricsPort}`) }],
      },
    ],
  }
  fs.writeFileSync(`${directory}/prometheus.yml`, JSON.stringify(configuration))
  const { namespace } = cluster.layout.controlPlane
  cluster.processes.start({
    name: "prometheus",
    namespace,
    ...withParentDeathSignal("prometheus", [
      `--config.file=${directory}/prometheus.yml`,
      `--storage.tsdb.path=${directory}/data`,
      `--web.listen-address=127.0.0.1:${port}`,
    ]),
  })
  const entrance = await startNamespaceProxy(namespace)
  entrance.open({ host: "127.0.0.1", port })
  const get = async (path: string): Promise<unknown> => {
    const response = await fetch(`http://127.0.0.1:${entrance.port}/api/v1/${path}`)
    const answer = (await response.json()) as { status: string; data: unknown; error?: string }
    if (answer.status !== "success") throw new Error(answer.error)
    return answer.data
  }
  const prometheus: Prometheus = {
    async series(query) {
      const { result } = (await get(`query?query=${encodeURIComponent(query)}`)) as { result: unknown[] }
      return result.length
    },
    async rules() {
      const { groups } = (await get("rules")) as { groups: { rules: Rule[] }[] }
      return groups.flatMap((group) => group.rules)
    },
    async stop() {
      await entrance.close()
      await cluster.processes.kill("prometheus")
    },
  }
  await pollUntil("waiting for Prometheus to have read all Pods twice", 60_000, async () => {
    const query = "count_over_time(up[1m]) >= 2 and on (instance) up == 1"
    return (await prometheus.series(query).catch(() => 0)) === addresses.length
  })
  return prometheus
}
