// A stacked cluster whose worker and kube-proxies reach the API server only at its address.
import assert from "node:assert/strict"
import { setTimeout as sleep } from "node:timers/promises"
import { setNeighborTimers } from "../../../../lab/network.ts"
import { systemNamespace } from "../../../../lab/objects.ts"
import { pollUntil } from "../../../../lab/wait.ts"
import { type DevCluster, startCluster } from "../../../dev-cluster/cluster.ts"
import { type HttpPollResult, startPollingClient } from "../../../dev-cluster/polling-client.ts"
import { routeApiTraffic, runShellOnHost } from "../../../dev-cluster/stacked.ts"
import type { SpeakerStatus } from "../../../../actors/announcer/messages.ts"

export const ips = { own: "192.0.2.150", kubeVip: "192.0.2.151", routed: "198.51.100.100", ipv6: "2001:db8:1::150" }
export const servers = ["node-1", "node-2", "node-3"]
export const worker = "node-4"
export const inSystem = `--namespace=${systemNamespace}`

export async function startSite(nodes: number): Promise<DevCluster> {
  const options = { name: `api${process.pid}`, nodes, stacked: true, apiAddresses: Object.values(ips) }
  const cluster = await startCluster({ ...options, onProgress: console.log })
  await setNeighborTimers(cluster.layout.client, "linux")
  await cluster.kubectl(["create", "clusterrole", "poller", "--verb=get", "--resource=namespaces"])
  await cluster.kubectl(["create", "clusterrolebinding", "poller", "--clusterrole=poller", "--user=system:anonymous"])
  return cluster
}

export function getHost({ layout }: DevCluster, name: string) {
  const host = layout.nodes.find((one) => one.name === name)
  assert.ok(host, `there is no ${name}`)
  return host
}

export const onNode = (cluster: DevCluster, name: string, script: string) =>
  runShellOnHost(getHost(cluster, name), script)

/** Sends the test's own kubectl to a node's own address, as an administrator's way back in. */
export const useServer = (cluster: DevCluster, name: string) =>
  routeApiTraffic(cluster.layout, cluster.layout.controlPlane, getHost(cluster, name))

export async function readSpeaker(cluster: DevCluster, name: string): Promise<SpeakerStatus | undefined> {
  const text = await onNode(cluster, name, "curl -fsm2 'http://127.0.0.1:17472/debug/status?services=none' || true")
  return text === "" ? undefined : (JSON.parse(text) ?? undefined)
}

/** Returns the node to which the client sends its packets. */
export async function readHolder(cluster: DevCluster, ip = ips.own): Promise<string | undefined> {
  const entry = await runShellOnHost(cluster.layout.client, `ip neighbor show ${ip}`)
  return cluster.macs.get(/lladdr (\S+)/.exec(entry)?.[1] ?? "")
}

/** Waits until all servers are offered and one node has had the address for five seconds, and returns that node. */
export async function waitForCalm(cluster: DevCluster, names = servers): Promise<string> {
  let last = { holder: "", sinceMs: 0 }
  const isFit = (one?: SpeakerStatus) =>
    one?.apiAddress?.offer === "ready" && one.liveness?.patience === undefined && one.lastResort !== "hold-down"
  async function check() {
    const statuses = await Promise.all(names.map((name) => readSpeaker(cluster, name)))
    const holders = statuses.flatMap((one) => (one?.apiAddress?.announced ? one.node : []))
    const holder = statuses.every(isFit) ? holders.join() : ""
    if (holder !== last.holder) last = { holder, sinceMs: performance.now() }
    return holder !== "" && performance.now() - last.sinceMs > 5_000 && holder
  }
  return pollUntil("waiting for all servers to be offered", 180_000, check, 1_000)
}

export interface Watcher {
  /** Waits until a connection that begins after now is answered. */
  waitForAnswer(limitMs?: number): Promise<unknown>
  /** Ends the client. Returns the longest time without an answer, and the errors of all attempts. */
  stop(): Promise<{ readonly gapMs: number; readonly errors: readonly string[]; readonly requests: number }>
}

/** Opens ten TLS connections a second, each of which reads an object. */
export async function watchAddress(cluster: DevCluster, ip: string): Promise<Watcher> {
  const client = startPollingClient(cluster.layout.client.namespace, ip, "sequential", "api")
  const getEndMs = ({ atMs, ms = 0 }: HttpPollResult) => atMs + ms
  function waitForAnswer(limitMs = 60_000) {
    const fromMs = performance.now()
    const isAnswered = async () => client.results.some(({ atMs, answer }) => answer && atMs > fromMs)
    return pollUntil(`waiting for ${ip} to answer`, limitMs, isAnswered)
  }
  await waitForAnswer()
  await sleep(1_000)
  const fromMs = performance.now()
  return {
    waitForAnswer,
    async stop() {
      // The last requests must have the time to fail.
      await sleep(2_200)
      await client.stop()
      const ends = client.results.flatMap((one) => (one.answer ? getEndMs(one) : [])).filter((ms) => ms > fromMs)
      const times = [fromMs, ...ends, performance.now()]
      const own = client.results.filter(({ atMs }) => atMs > fromMs)
      return {
        gapMs: Math.max(...times.map((ms, i) => ms - (times[i - 1] ?? ms))),
        errors: own.flatMap(({ error, firstError }) => firstError ?? error ?? []),
        requests: own.length,
      }
    },
  }
}

/** Does the work, and fails if any new connection does meanwhile. */
export async function withoutFailure(cluster: DevCluster, title: string, work: () => Promise<unknown>, ip = ips.own) {
  const watcher = await watchAddress(cluster, ip)
  await work().catch((error: unknown) => watcher.stop().then(() => Promise.reject(error)))
  const { errors, requests } = await watcher.stop()
  console.log(`${title}: ${errors.length} of ${requests} requests failed`)
  assert.deepEqual(errors, [], title)
}

/** Returns the time since which the worker has been Ready. */
export const readWorkerReady = (cluster: DevCluster): Promise<string> =>
  cluster.kubectl([
    "get",
    `node/${worker}`,
    '--output=jsonpath={range .status.conditions[?(@.type=="Ready")]}{.status} {.lastTransitionTime}{end}',
  ])

export async function setCondition(cluster: DevCluster, node: string, condition: object): Promise<void> {
  const patch = JSON.stringify({ status: { conditions: [condition] } })
  await cluster.kubectl(["patch", `node/${node}`, "--subresource=status", `--patch=${patch}`])
}

export const upgrade = (cluster: DevCluster, ...options: readonly string[]): Promise<string> =>
  cluster.helm(["upgrade", "metallb", "deploy/chart", inSystem, "--reset-then-reuse-values", ...options], {
    timeoutMs: 300_000,
  })
