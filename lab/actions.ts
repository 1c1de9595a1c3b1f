import type { SpeakerStatus } from "../actors/announcer/messages.ts"
import { fetchMetrics, fetchSpeakerStatus } from "../command/admin/connect/debug-client.ts"
import { type LabClient, createNamespaceClient } from "./client.ts"
import { getTestLabNode, type TestLab } from "./lab.ts"
import { getDebugSocketPath } from "../command/admin/connect/local-labs.ts"
import { buildLabConfiguration, buildService } from "./objects.ts"
import { getServiceIps } from "./observe.ts"
import { readKernelNextHops, readRouterRoutes } from "./router.ts"
import { pollUntil } from "./wait.ts"

// This file has the lab operations that the demo, the keyboard shortcuts and the tests use. The `waitFor…` functions throw a
// UserError on timeout.

/** The network of a lab or a development cluster. */
export type LabSegment = Pick<TestLab, "layout" | "macs"> & Partial<Pick<TestLab, "network">>

const getClient = ({ network, layout }: LabSegment): LabClient => network?.client ?? createNamespaceClient(layout)

/** Applies the lab's pools, advertisements and BGP peer. */
export async function applyConfiguration(lab: TestLab): Promise<void> {
  for (const object of buildLabConfiguration(lab.layout, lab.hasRouter)) await lab.kube.apply(object)
}

/**
 * Waits until every running speaker has all other speakers in its gossip member list. Until then, speakers may disagree about
 * which node announces an address.
 */
export function waitForConvergence(lab: TestLab): Promise<string> {
  const names = lab.layout.nodes.map(({ name }) => name).filter((name) => lab.processes.isRunning(name))
  return pollUntil("waiting for gossip to converge", 30_000, async () => {
    for (const name of names) {
      const status = await fetchSpeakerStatus(getDebugSocketPath(lab.layout, name)).catch(() => undefined)
      if (!status || typeof status.gossip === "string" || !status.gossip.settled) return undefined
      if (!names.every((other) => hasMember(status, other))) return undefined
    }
    return names.join(", ")
  })
}

const hasMember = ({ gossip }: SpeakerStatus, name: string): boolean =>
  typeof gossip !== "string" && gossip.speakers.includes(name)

/** Creates a Service and waits for its address. */
export async function addService(lab: TestLab, name: string, pool?: string): Promise<string> {
  await lab.kube.apply(buildService(name, pool))
  return pollUntil(`waiting for an address for Service ${name}`, 30_000, () => readServiceAddress(lab, name))
}

/** Creates a dual-stack Service and waits for both addresses. */
export async function addDualStackService(lab: TestLab, name: string, pool?: string): Promise<DualStackAddresses> {
  await lab.kube.apply(buildService(name, pool, true))
  return pollUntil(`waiting for an IPv4 and an IPv6 address for Service ${name}`, 30_000, async () => {
    const [ipv4, ipv6] = await readServiceAddresses(lab, name)
    return ipv4 !== undefined && ipv6 !== undefined && { ipv4, ipv6 }
  })
}

/** An IPv4 and an IPv6 address, as text. */
export interface DualStackAddresses {
  readonly ipv4: string
  readonly ipv6: string
}

/** Returns the first address of a Service in the default namespace, or undefined if it has none. */
export const readServiceAddress = async (lab: TestLab, name: string): Promise<string | undefined> =>
  (await readServiceAddresses(lab, name))[0]

/** Returns all addresses of a Service in the default namespace. */
export async function readServiceAddresses(lab: TestLab, name: string): Promise<readonly string[]> {
  const services = await lab.kube.list("/api/v1/namespaces/default/services")
  const found = services.find((candidate) => candidate.metadata.name === name)
  return found === undefined ? [] : getServiceIps(found)
}

/** Waits until an HTTP request from the lab's client to `ip` succeeds, and returns the response body. */
export function waitForHttpResponse(lab: LabSegment, ip: string, limitMs = 30_000): Promise<string> {
  return pollUntil(`waiting for an HTTP response from ${ip}`, limitMs, async () => {
    const fetched = await getClient(lab).request(ip, 0.5)
    return fetched.ok ? fetched.text : undefined
  })
}

/** Resolves the address by ARP or NDP until a node other than `not` replies, and returns that node. */
export function waitForArpReply(
  lab: LabSegment,
  ip: string,
  options: { readonly not?: string; readonly limitMs?: number } = {},
): Promise<string> {
  const protocol = ip.includes(":") ? "NDP" : "ARP"
  return pollUntil(
    options.not === undefined
      ? `waiting for a node to answer ${protocol} requests for ${ip}`
      : `waiting for a node other than ${options.not} to answer ${protocol} requests for ${ip}`,
    options.limitMs ?? 30_000,
    async () => {
      await getClient(lab).forgetMac(ip)
      const fetched = await getClient(lab).request(ip, 0.35)
      const mac = fetched.ok ? await getClient(lab).getLearnedMac(ip) : undefined
      const node = mac === undefined ? undefined : lab.macs.get(mac)
      return node === options.not ? undefined : node
    },
    10,
  )
}

/** Waits until `node` answers the ARP or NDP requests for `ip`. */
export function waitForNodeReply(lab: LabSegment, ip: string, node: string): Promise<string> {
  return pollUntil(`waiting for ${node} to answer ARP or NDP requests for ${ip}`, 15_000, async () =>
    (await waitForArpReply(lab, ip, { limitMs: 10_000 })) === node ? node : undefined,
  )
}

/** Waits until the speaker on `node` has sent a gratuitous ARP or an unsolicited NA for each address. */
export async function waitForAnnouncements(lab: LabSegment, node: string, ips: readonly string[]): Promise<void> {
  await pollUntil(`waiting for ${node} to announce ${ips.join(" and ")}`, 30_000, async () => {
    const metrics = await fetchMetrics(getDebugSocketPath(lab.layout, node)).catch(() => "")
    return ips.every((ip) => metrics.includes(`metallb_layer2_gratuitous_sent{ip="${ip}"}`))
  })
}

/** Cuts a node's power, as far as the network can tell: its link goes down and its speaker dies. */
export async function powerOff(lab: TestLab, node: string): Promise<void> {
  await lab.network.cutLink(getTestLabNode(lab.layout, node), true)
  await lab.processes.kill(node)
}

/** Starts a node's speaker and brings its link up. */
export async function powerOn(lab: TestLab, node: string): Promise<void> {
  await lab.network.cutLink(getTestLabNode(lab.layout, node), false)
  lab.startSpeaker(node)
}

/** Waits until BIRD has exactly these nodes as next hops for the prefix. */
export function waitForRoute(
  lab: LabSegment,
  prefix: string,
  nodes: readonly string[],
  limitMs = 30_000,
): Promise<string> {
  const wanted = formatNextHops(lab, prefix, nodes)
  return pollUntil(
    `waiting for the router to learn a route to ${prefix} via ${nodes.join(", ")}`,
    limitMs,
    async () => {
      const route = (await readRouterRoutes(lab.layout)).find((candidate) => candidate.prefix === prefix)
      return route?.nextHops.join(" ") === wanted ? nodes.join(", ") : undefined
    },
  )
}

/** Waits until the router's kernel has an ECMP route over exactly these nodes. */
export function waitForEcmpRoute(lab: LabSegment, prefix: string, nodes: readonly string[]): Promise<string> {
  const wanted = formatNextHops(lab, prefix, nodes)
  return pollUntil(
    `waiting for the router's kernel to have an ECMP route to ${prefix} via ${nodes.join(", ")}`,
    30_000,
    async () => ((await readKernelNextHops(lab.layout, prefix)).join(" ") === wanted ? nodes.join(", ") : undefined),
  )
}

function formatNextHops(lab: LabSegment, prefix: string, nodes: readonly string[]): string {
  const hosts = lab.layout.nodes.filter(({ name }) => nodes.includes(name))
  return hosts
    .map(({ address, address6 }) => (prefix.includes(":") ? address6 : address))
    .sort()
    .join(" ")
}
