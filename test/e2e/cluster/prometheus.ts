import fs from "node:fs"
import { setTimeout } from "node:timers/promises"
import { parse } from "yaml"
import { systemNamespace } from "../../../lab/objects.ts"
import { pollUntil } from "../../../lab/wait.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { startNamespaceProxy } from "../../dev-cluster/proxy.ts"
import { withParentDeathSignal } from "../../dev-cluster/process.ts"

const read = (file: string) => fs.readFileSync(new URL(`../../../${file}`, import.meta.url), "utf8")
const port = 9090

type Labels = Readonly<Record<string, string>>

export interface Prometheus {
  /** Evaluates a query. Throws Prometheus' error if it is invalid. */
  query(expr: string): Promise<readonly { readonly labels: Labels; readonly value: number }[]>
  /** Lists the alerts that fire, as `name: summary`. */
  listFiring(): Promise<readonly string[]>
  /** Lists the rules whose last evaluation failed. */
  listFailedRules(): Promise<readonly unknown[]>
  /** Reloads the shipped rules with another `for`. */
  setDelay(seconds: number): void
  /** The nodes whose speaker is left out of the targets. */
  readonly hiddenSpeakers: Set<string>
  stop(): Promise<void>
}

/** Starts Prometheus on the control plane host, with the shipped rules and the scrape job of docs/guides/monitoring.md. */
export async function startPrometheus(cluster: DevCluster, token: string): Promise<Prometheus> {
  const directory = `${cluster.layout.directory}/prometheus`
  fs.mkdirSync(directory)
  const write = (name: string, text: string) => {
    fs.writeFileSync(`${directory}/new`, text)
    fs.renameSync(`${directory}/new`, `${directory}/${name}`)
  }
  const rules = read("deploy/chart/files/alerts.yaml")
  const documented = /^# prometheus\.yml\n([^`]+)/m.exec(read("docs/guides/monitoring.md"))?.[1] ?? ""
  const { kubernetes_sd_configs: _, ...job } = (parse(documented) as { scrape_configs: [Labels] }).scrape_configs[0]
  const configuration = {
    global: { scrape_interval: "2s", evaluation_interval: "1s" },
    rule_files: ["rules.yaml"],
    // Debian's Prometheus lacks Kubernetes service discovery, so a file gives it the same labels.
    scrape_configs: [{ ...job, authorization: { credentials: token }, file_sd_configs: [{ files: ["pods.json"] }] }],
  }
  write("rules.yaml", rules)
  write("prometheus.yml", JSON.stringify(configuration))

  const hiddenSpeakers = new Set<string>()
  const stopped = new AbortController()
  const discovery = (async () => {
    for (; !stopped.signal.aborted; await setTimeout(2_000)) {
      const targets = await listTargets(cluster, hiddenSpeakers).catch(() => undefined)
      if (targets !== undefined) write("pods.json", JSON.stringify(targets))
    }
  })()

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
  const get = async <Data>(path: string): Promise<Data> => {
    const response = await fetch(`http://127.0.0.1:${entrance.port}/api/v1/${path}`)
    const answer = (await response.json()) as { status: string; data: Data; error?: string }
    if (answer.status !== "success") throw new Error(answer.error)
    return answer.data
  }

  const prometheus: Prometheus = {
    hiddenSpeakers,
    async query(expr) {
      const path = `query?query=${encodeURIComponent(expr)}`
      const { result } = await get<{ result: { metric: Labels; value: [number, string] }[] }>(path)
      return result.map(({ metric, value }) => ({ labels: metric, value: Number(value[1]) }))
    },

    async listFiring() {
      const { alerts } = await get<{ alerts: { state: string; labels: Labels; annotations: Labels }[] }>("alerts")
      return alerts
        .filter(({ state }) => state === "firing")
        .map(({ labels, annotations }) => `${labels["alertname"]}: ${annotations["summary"]}`)
    },

    async listFailedRules() {
      const { groups } = await get<{ groups: { rules: { health: string }[] }[] }>("rules")
      return groups.flatMap((group) => group.rules).filter(({ health }) => health !== "ok")
    },

    setDelay(seconds) {
      write("rules.yaml", rules.replaceAll(/^( +for:) \w+$/gm, `$1 ${seconds}s`))
      const pid = cluster.processes.pid("prometheus")
      if (pid !== undefined) process.kill(pid, "SIGHUP")
    },

    async stop() {
      stopped.abort()
      await discovery
      await entrance.close()
      await cluster.processes.kill("prometheus")
    },
  }

  await pollUntil("waiting for Prometheus to start", 60_000, () => prometheus.query("up").catch(() => undefined))
  return prometheus
}

interface Pod {
  readonly metadata: { readonly name: string; readonly labels: Labels }
  readonly spec: { readonly nodeName: string }
  readonly status: { readonly podIP?: string }
}

async function listTargets(cluster: DevCluster, hiddenSpeakers: ReadonlySet<string>): Promise<readonly object[]> {
  const listed = await cluster.kubectl(["get", `--raw=/api/v1/namespaces/${systemNamespace}/pods`])
  return (JSON.parse(listed) as { items: Pod[] }).items.flatMap(({ metadata, spec, status: { podIP } }) => {
    const { component } = metadata.labels
    if (podIP === undefined || (component === "speaker" && hiddenSpeakers.has(spec.nodeName))) return []
    const found = { name: metadata.name, ip: podIP, node_name: spec.nodeName, label_component: component }
    const labels = Object.entries(found).map(([name, value]) => [`__meta_kubernetes_pod_${name}`, value] as const)
    return { targets: [podIP], labels: Object.fromEntries(labels) }
  })
}
