import { UserError } from "../../common/user-error.ts"
import * as actions from "../../lab/actions.ts"
import { type StepRunner, createStepRunner, runServiceStep } from "../../lab/demo.ts"
import { curlFromClient } from "../../lab/client.ts"
import { pollUntil } from "../../lab/wait.ts"
import type { DevCluster } from "./cluster.ts"
import { type PollingClient, startPollingClient } from "./polling-client.ts"
import { runShellOnHost } from "./stacked.ts"
import { addClusterService, restartSpeakers } from "./troupe.ts"

/**
 * Runs the demo scenario: dual-stack Services by layer 2 and BGP, a rolling restart without failed requests, and a power loss.
 * @throws {UserError} at the first step that fails.
 */
export async function runClusterDemo(cluster: DevCluster, report: (line: string) => void): Promise<void> {
  const step = createStepRunner(report)
  const nodes = cluster.layout.nodes.map(({ name }) => name)
  const web = await runServiceStep(step, cluster, addClusterService, "web")
  for (const ip of [web.ipv4, web.ipv6]) {
    await step(`check that the Pod on each node answers HTTP requests to ${ip}`, () => waitForAllBackends(cluster, ip))
  }
  const shop = await runServiceStep(step, cluster, addClusterService, "shop", "routed")
  for (const ip of [shop.ipv4, shop.ipv6]) {
    const prefix = `${ip}/${ip.includes(":") ? 128 : 32}`
    await step(`check that the router has a BGP route to ${prefix} through every node`, () =>
      actions.waitForRoute(cluster, prefix, nodes),
    )
    await step(`check that ${ip} answers an HTTP request sent through the demo's BGP router`, () =>
      actions.waitForHttpResponse(cluster, ip),
    )
  }
  await runRollingRestart(cluster, step, [web.ipv4, web.ipv6, shop.ipv4])
  await runPowerLoss(cluster, step, web.ipv4)
}

/**
 * Waits until a new Service answers an HTTP request, and returns the response. Call it before a client that must not fail.
 * @throws {UserError} if a step takes more than 60 s.
 */
export async function waitForService(cluster: DevCluster, ip: string): Promise<string> {
  await waitForProxy(cluster, ip)
  return actions.waitForHttpResponse(cluster, ip, 60_000)
}

/**
 * A SYN that precedes kube-proxy's rule leaves a conntrack entry without DNAT. For two minutes, a connection from the same port
 * then reaches no Pod, and fails with EHOSTUNREACH.
 */
async function waitForProxy(cluster: DevCluster, ip: string): Promise<void> {
  const family = ip.includes(":") ? "ip6" : "ip"
  const [list, rule] =
    cluster.layout.proxyMode === "iptables"
      ? [`${family}tables-save -t nat`, `-d ${ip}/`]
      : [`nft list map ${family} kube-proxy service-ips`, `${ip} . `]
  for (const node of cluster.layout.nodes)
    await pollUntil(`waiting for kube-proxy on ${node.name} to forward ${ip}`, 60_000, async () =>
      (await runShellOnHost(node, `${list} || true`)).includes(rule),
    )
}

/**
 * Sends HTTP requests to `ip` until the demo web server on each node has responded, and returns the node names.
 * @throws {UserError} if a step takes more than 60 s.
 */
export async function waitForAllBackends(cluster: DevCluster, ip: string): Promise<string> {
  await waitForProxy(cluster, ip)
  const nodes = cluster.layout.nodes.map(({ name }) => name)
  const responders = new Set<string>()
  return pollUntil(`waiting for the Pods on ${nodes.join(", ")} to answer HTTP requests to ${ip}`, 60_000, async () => {
    const { ok, text } = await curlFromClient(cluster.layout, ip, 1)
    if (ok) responders.add(text)
    return nodes.every((name) => responders.has(name)) && nodes.join(", ")
  })
}

async function runRollingRestart(cluster: DevCluster, step: StepRunner, ips: readonly string[]): Promise<void> {
  const clients = ips.map((ip) => startPollingClient(cluster.layout.client.namespace, ip))
  try {
    await step("check that no HTTP request fails while the speakers restart", async () => {
      await restartSpeakers(cluster)
      return clients.map(assertNoFailures).join(", ")
    })
  } finally {
    for (const client of clients) await client.stop()
  }
}

function assertNoFailures(client: PollingClient): string {
  const [first] = client.failed()
  if (first !== undefined) throw new UserError(`${client.summary()}: ${first.error}`)
  if (client.results.length === 0) throw new UserError("the demo's HTTP client completed no requests to the Service")
  return client.summary()
}

async function runPowerLoss(cluster: DevCluster, step: StepRunner, ip: string): Promise<void> {
  const leader = await step(`find the node that answers ARP requests for ${ip}`, () =>
    actions.waitForArpReply(cluster, ip),
  )
  await step(`power off ${leader}`, async () => {
    await cluster.powerOff(leader)
    return "done"
  })
  await step(`check that another node answers ARP requests for ${ip}`, () =>
    actions.waitForArpReply(cluster, ip, { not: leader }),
  )
}
