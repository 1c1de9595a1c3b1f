// Everything that tells an operator how a lab is doing.
import { once } from "node:events"
import fs from "node:fs"
import http from "node:http"
import type { AddressInfo } from "node:net"
import { fileURLToPath } from "node:url"
import { selectCluster } from "../../../command/admin/connect/cluster.ts"
import { getDebugSocketPath } from "../../../command/admin/connect/local-labs.ts"
import { loadApiClient } from "../../../kubernetes/client/connection/load.ts"
import type { TestLab } from "../../../lab/lab.ts"
import { getKubeconfigPath } from "../../../lab/layout.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { buildTroupeCommand } from "../../../lab/processes.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { watchCluster } from "../../../command/ui/model/cluster.ts"
import { get } from "../../support/cli/get.ts"

/** The exit codes of `status` and `diagnose`, the problems on the screens, and the alerts whose condition holds. */
export interface Account {
  readonly status: number
  readonly diagnose: number
  readonly problems: readonly string[]
  readonly alerts: readonly string[]
  readonly output: string
}

const rules = fileURLToPath(new URL("../../../deploy/chart/files/alerts.yaml", import.meta.url))

/** Starts Prometheus with the shipped rules, and the view model of `troupe top` and the page. They end with `stop`. */
export async function startObservers(lab: TestLab) {
  const { name, directory } = lab.layout
  const relay = http.createServer((request, response) => {
    const socketPath = getDebugSocketPath(lab.layout, request.url?.slice(1) ?? "")
    get({ socketPath }, "/metrics").then(
      ({ body }) => response.writeHead(200, { "content-type": "text/plain" }).end(body),
      () => response.writeHead(503).end(),
    )
  })
  await once(relay.listen(0, "127.0.0.1"), "listening")
  const targets = [`127.0.0.1:${(relay.address() as AddressInfo).port}`]
  const jobs = ["controller", ...lab.layout.nodes.map((node) => node.name)].map((node) => ({
    job_name: node,
    metrics_path: `/${node}`,
    honor_labels: true,
    static_configs: [{ targets, labels: { node, instance: node } }],
  }))
  const global = { scrape_interval: "3s", evaluation_interval: "3s" }
  fs.writeFileSync(`${directory}/prometheus.yml`, JSON.stringify({ global, rule_files: [rules], scrape_configs: jobs }))
  const address = `127.8.${(process.pid >> 8) & 255}.${process.pid & 255}:9090`
  const args = [`--config.file=${directory}/prometheus.yml`, `--storage.tsdb.path=${directory}/tsdb`]
  lab.processes.start({ name: "prometheus", command: "prometheus", args: [...args, `--web.listen-address=${address}`] })

  /** Lists the series' alert names. TroupeNodeStarved is right whenever the machine is busy. */
  async function queryAlerts(expr: string): Promise<readonly string[]> {
    const response = await fetch(`http://${address}/api/v1/query?query=${encodeURIComponent(expr)}`)
    const { data } = (await response.json()) as { data: { result: { metric: { alertname: string } }[] } }
    return [...new Set(data.result.map(({ metric }) => metric.alertname))].filter((one) => one !== "TroupeNodeStarved")
  }
  await pollUntil("waiting for Prometheus", 120_000, () => queryAlerts("ALERTS").catch(() => undefined))

  const client = await loadApiClient({ kubeconfig: getKubeconfigPath(lab.layout) })
  if (!client.ok) throw new Error(client.error)
  const place = await selectCluster({ lab: name })
  const watched = watchCluster(client.value, { place, scope: {}, installNamespace: systemNamespace }, () => undefined)
  const troupe = (verb: string) => {
    const { command, args: words } = buildTroupeCommand(verb, "--lab", name)
    return runProgram(command, words, { timeoutMs: 120_000 })
  }
  return {
    listFired: () => queryAlerts('last_over_time(ALERTS{alertstate="firing"}[1h])'),
    async read(): Promise<Account> {
      const [status, diagnose] = await Promise.all([troupe("status"), troupe("diagnose")])
      return {
        status: status.code,
        diagnose: diagnose.code,
        problems: watched.model().health.problems.map(({ text }) => text),
        alerts: await queryAlerts("ALERTS"),
        output: `${status.out}\n${diagnose.out}`,
      }
    },
    async stop() {
      await watched.stop()
      relay.close()
    },
  }
}
