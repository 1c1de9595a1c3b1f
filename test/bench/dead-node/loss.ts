import { spawn } from "node:child_process"
import { createInterface } from "node:readline"
import { setTimeout } from "node:timers/promises"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { waitForAllBackends } from "../../dev-cluster/demo.ts"
import { withParentDeathSignal, killAndWait } from "../../dev-cluster/process.ts"
import { type HttpPollResult, mayHitConntrack, startPollingClient } from "../../dev-cluster/polling-client.ts"
import { waitForSpeakers } from "../../dev-cluster/troupe.ts"
import { loseExclusively } from "./exclusive.ts"

export interface NodeLoss {
  readonly node: string
  /** `power`, `link` or `forwarding`. With `reboot`, the power returns after 12 s. */
  readonly loses: string
  /** Called at the moment of the loss. */
  readonly onLoss?: () => void
}

/** The result of one run for one Service address. Times count from the moment when the node was lost. */
export interface NodeLossResult {
  readonly requests: number
  /** The send times of the failed requests, in order. */
  readonly failedMs: readonly number[]
  /** The part of `failedMs` whose requests reused the source port of an earlier failed request. */
  readonly reusedPortMs: readonly number[]
  /** How many of the others have waited for a retransmission, which comes after a second. */
  readonly delayed: number
  /** When the API server reported the node's Pod as not ready. Infinity if that did not happen during the measurement. */
  readonly notReadyMs: number
}

/** A Service address, and how it is asked. `from` is as for `startPollingClient`. */
export type Target = string | { readonly ip: string; readonly protocol?: "udp"; readonly from?: string }

/** The controller ignores reports for some seconds after its start, because they may be stale. */
const settledMs = 15_000
/** A request times out after two seconds. */
const lastAnswerMs = 2_500

const rebootMs = 12_000

const setForwarding = ({ layout }: DevCluster, node: string, value: 0 | 1) => {
  const { namespace = "" } = layout.nodes.find(({ name }) => name === node) ?? {}
  return runProgram("ip", [
    "netns",
    "exec",
    namespace,
    "sysctl",
    `net.ipv4.ip_forward=${value}`,
    `net.ipv6.conf.all.forwarding=${value}`,
  ])
}
const setLink = ({ layout }: DevCluster, node: string, is: "up" | "down") =>
  runProgram("ip", ["-n", layout.switch.namespace, "link", "set", node, is])

/**
 * Waits for the cluster to settle, then fails a node while a client sends requests to each address. Returns one result per
 * address, and leaves the node down. `choose` is called after the wait, because an address can move until then.
 */
export async function lose(
  cluster: DevCluster,
  choose: () => Promise<NodeLoss>,
  ips: readonly Target[],
  seconds: number,
  /** The time after the loss that does not count. */
  skippedMs = 0,
): Promise<{ readonly loss: NodeLoss; readonly outcomes: readonly NodeLossResult[] }> {
  for (const ip of ips) await forgetConnections(cluster, typeof ip === "string" ? ip : ip.ip)
  const pods = watchPods(cluster)
  const { namespace } = cluster.layout.client
  const clients = ips.map((ip) =>
    typeof ip === "string"
      ? startPollingClient(namespace, ip, "ephemeral")
      : startPollingClient(namespace, ip.ip, "ephemeral", ip.protocol, ip.from),
  )
  try {
    await setTimeout(settledMs)
    const loss = await choose()
    const { node, loses } = loss
    const isAnswered = async () => pods.isReady(node) && clients.every(({ results }) => results.length > 10)
    await pollUntil("waiting for the first answers", 20_000, isAnswered)
    const lostMs = await loseExclusively(cluster, node, () => {
      loss.onLoss?.()
      if (loses === "forwarding") return setForwarding(cluster, node, 0)
      return loses === "link" ? setLink(cluster, node, "down") : cluster.powerOff(node)
    })
    if (loses === "reboot") await setTimeout(lostMs + rebootMs - performance.now()).then(() => cluster.powerOn(node))
    await setTimeout(Math.max(0, lostMs + skippedMs + seconds * 1000 + lastAnswerMs - performance.now()))
    const notReadyMs = pods.notReadySinceMs(node) - lostMs
    return {
      loss,
      outcomes: clients.map(({ results }) => ({ ...failures(results, lostMs + skippedMs, seconds), notReadyMs })),
    }
  } finally {
    await Promise.all([pods, ...clients].map((one) => one.stop()))
  }
}

/** Restores the node and waits until the cluster has recovered. The Pods of all nodes must be behind `ip`. */
export async function restore(cluster: DevCluster, { node, loses }: NodeLoss, ip: string): Promise<void> {
  if (loses === "power") await cluster.powerOn(node)
  if (loses === "link") await setLink(cluster, node, "up")
  if (loses === "forwarding") await setForwarding(cluster, node, 1)
  await waitForSpeakers(cluster)
  await proxiesFollow(cluster)
  await waitForAllBackends(cluster, ip)
}

/** Flushes conntrack entries, which last two minutes and would otherwise affect the next run. */
async function forgetConnections({ layout }: DevCluster, ip: string): Promise<void> {
  for (const { namespace } of layout.nodes)
    await runProgram("ip", ["netns", "exec", namespace, "conntrack", "--delete", "--orig-dst", ip])
}

/** Follows the condition `Ready` of the application's Pods. Each node has one Pod. */
function watchPods({ kubeconfig }: DevCluster) {
  const { command, args } = withParentDeathSignal("kubectl", [
    `--kubeconfig=${kubeconfig}`,
    "get",
    "pods",
    "--watch",
    '--output=jsonpath={.spec.nodeName} {.status.conditions[?(@.type=="Ready")].status}{"\\n"}',
  ])
  const kubectl = spawn(command, args, { stdio: ["ignore", "pipe", "inherit"] })
  const byNode = new Map<string, { readonly isReady: boolean; readonly sinceMs: number }>()
  createInterface({ input: kubectl.stdout }).on("line", (line) => {
    const [node = "", status] = line.split(" ")
    const isReady = status === "True"
    if (byNode.get(node)?.isReady !== isReady) byNode.set(node, { isReady, sinceMs: performance.now() })
  })
  return {
    isReady: (node: string) => byNode.get(node)?.isReady === true,
    notReadySinceMs(node: string) {
      const pod = byNode.get(node)
      return pod?.isReady === false ? pod.sinceMs : Number.POSITIVE_INFINITY
    },
    stop: () => killAndWait(kubectl),
  }
}

function failures(all: readonly HttpPollResult[], fromMs: number, seconds: number): Omit<NodeLossResult, "notReadyMs"> {
  const results = all.filter(({ atMs }) => atMs >= fromMs && atMs < fromMs + seconds * 1000)
  const failed = results.filter(({ error }) => error !== undefined).toSorted((a, b) => a.atMs - b.atMs)
  const reused = failed.filter((one) => mayHitConntrack(one, failed))
  const times = (some: readonly HttpPollResult[]) => some.map(({ atMs }) => atMs - fromMs)
  const delayed = results.filter(({ error, ms = 0 }) => error === undefined && ms >= 1_000).length
  return { requests: results.length, delayed, failedMs: times(failed), reusedPortMs: times(reused) }
}

/**
 * Waits until each kube-proxy has synced a new Service. After a minute without a link, a kube-proxy can take another minute to
 * reconnect to the API server. Until then it would miss the next node failure.
 */
async function proxiesFollow(cluster: DevCluster): Promise<void> {
  await cluster.kubectl(["expose", "deployment", "hello", "--name=new", "--port=80"])
  const ip = await cluster.kubectl(["get", "service", "new", "--output=jsonpath={.spec.clusterIP}"])
  for (const { name } of cluster.layout.nodes)
    await pollUntil(`waiting for kube-proxy of ${name} to follow the API server`, 120_000, async () => {
      const { code } = await cluster.inNode(name, "curl", ["--silent", "--max-time", "1", `http://${ip}/`])
      return code === 0
    })
  await cluster.kubectl(["delete", "service", "new"])
}
