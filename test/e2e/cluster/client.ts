// What the nightly scripts do on a real cluster's client.
import fs from "node:fs"
import { setTimeout } from "node:timers/promises"
import type { TrafficReport } from "../../../command/admin/chaos/traffic.ts"
import { buildTroupeCommand } from "../../../lab/processes.ts"
import { type RunResult, runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { trafficInNamespace } from "../../../command/admin/chaos/namespace.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { runShellOnHost } from "../../dev-cluster/stacked.ts"

/** Returns a function that runs `troupe` on the client, and prints its output. */
export function createTroupeRunner(
  cluster: DevCluster,
  server?: string,
): (...args: readonly string[]) => Promise<RunResult> {
  const { client, directory } = cluster.layout
  // The client reaches the API server as the nodes do.
  const kubeconfig = `${directory}/client.kubeconfig`
  const readJson = (file: string) => JSON.parse(fs.readFileSync(file, "utf8")) as { clusters: { cluster: object }[] }
  const { clusters } = readJson(`${directory}/node-1/kubeconfig`)
  for (const one of clusters) if (server !== undefined) one.cluster = { ...one.cluster, server }
  fs.writeFileSync(kubeconfig, JSON.stringify({ ...readJson(cluster.kubeconfig), clusters }))
  return async (...args) => {
    const troupe = buildTroupeCommand(...args, `--kubeconfig=${kubeconfig}`)
    const words = ["netns", "exec", client.namespace, troupe.command, ...troupe.args]
    const ended = await runProgram("ip", words, { timeoutMs: 120_000 })
    console.log(`$ troupe ${args.join(" ")}\n${ended.out}${ended.error}`)
    return ended
  }
}

/** Holds connections to port 80 of each address during `work`, and for two more seconds. Prints how many broke. */
export async function holdConnections(
  { layout }: DevCluster,
  title: string,
  ips: readonly string[],
  work: () => Promise<unknown>,
): Promise<readonly TrafficReport[]> {
  const traffic = await trafficInNamespace(layout.client.namespace)(ips.map((ip) => ({ ip, port: 80 })))
  await work()
  await setTimeout(2_000)
  const reports = await traffic.stop()
  console.log(`${title}: ${reports.map(({ broken }) => broken).join(" / ")} broken`)
  return reports
}

/** Counts the nftables tables of one name on all nodes. By default, they are those of connection draining. */
export async function countTables({ layout }: DevCluster, name = "troupe"): Promise<number> {
  const lists = await Promise.all(layout.nodes.map((node) => runShellOnHost(node, "nft list tables")))
  return lists.join("").match(new RegExp(` ${name}$`, "gm"))?.length ?? 0
}

/** Returns functions that ping from the client. `options` are those of `ping`. */
export function createPinger({ layout }: DevCluster) {
  const isPinged = async (ip: string, options = "") =>
    (await runShellOnHost(layout.client, `ping -c1 -W1 ${options} ${ip} || true`)).includes(" 1 received")
  const waitForPing = (ip: string, isWanted: boolean, options = "") =>
    pollUntil(
      `waiting for ${ip} to ${isWanted ? "answer" : "ignore"} ping`,
      30_000,
      async () => (await isPinged(ip, options)) === isWanted,
    )
  return { isPinged, waitForPing }
}
