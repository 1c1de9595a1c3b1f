import type { PortProbeResult, ProbeResult } from "../../../diagnosis/observations.ts"
import { formatMac, parseMac } from "../../../protocols/ethernet/mac.ts"
import { getIpFamily, type Ip, parseIp } from "../../../protocols/ip.ts"
import { probePorts } from "../handshakes.ts"
import { samplePort } from "../sample.ts"
import { toProbeFailure, type ProbeLink, type ProbeContext, toProbeSuccess, combineProbeResults } from "../context.ts"
import { openNeighborResolver, findSourceAddress } from "../resolver.ts"
import { resolveNextHopMac, findRouterPath, selectSourceAddress } from "../router-path.ts"
import { probeAddressResolution } from "./answerers.ts"

const maxMacs = 8

interface NextHop {
  readonly address: Ip
  readonly link: ProbeLink
  readonly mac: Uint8Array
}

/** Probes each port of the Service through each MAC that answers ARP or NDP, because a client may cache any of them. */
export async function probeIngress(context: ProbeContext): Promise<ProbeResult<readonly PortProbeResult[]>> {
  const answerers = await probeAddressResolution(context)
  if (!("observation" in answerers)) return answerers
  const nextHops = answerers.observation.flatMap((answer): NextHop[] => {
    const link = context.links.find(({ name }) => name === answer.interface)
    const address = parseIp(answer.address)
    if (link === undefined || address === undefined) return []
    const macs = [...new Set(answer.byBroadcast.replies.map(({ mac }) => mac))].slice(0, maxMacs)
    return macs.flatMap((text) => parseMac(text) ?? []).map((mac) => ({ address, link, mac }))
  })
  return probeThrough(nextHops, context)
}

/**
 * Probes each port of the Service on one node that announces the Service by BGP. The probe bypasses the router, because ECMP
 * could send it to any of the announcing nodes.
 */
export async function probeNextHop(context: ProbeContext): Promise<ProbeResult<readonly PortProbeResult[]>> {
  const { sessions, nextHopAddresses, addresses } = context.subject
  // Probe only through the interfaces of BGP sessions. Other interfaces carry no client traffic and may drop the probe.
  const links = sessions
    .map((session) => findRouterPath(session, context))
    .flatMap((path) => ("observation" in path ? path.observation.link : []))
  const [path] = nextHopAddresses
    .flatMap((text) => parseIp(text) ?? [])
    .flatMap((peer) =>
      links.filter((link) => findSourceAddress(link, peer) !== undefined).map((link) => ({ link, peer })),
    )
  if (path === undefined)
    return toProbeFailure(
      "not-applicable",
      "this node cannot test the announcing node directly. The test uses only interfaces with a BGP session, and none of them is in a subnet of the announcing node",
    )
  const mac = await resolveNextHopMac(path, context)
  if (!("observation" in mac)) return mac
  const ips = addresses.flatMap((text) => parseIp(text) ?? [])
  return probeThrough(
    ips.map((address) => ({ address, link: path.link, mac: mac.observation })),
    context,
  )
}

async function probeThrough(
  nextHops: readonly NextHop[],
  context: ProbeContext,
): Promise<ProbeResult<readonly PortProbeResult[]>> {
  const probes = nextHops.map(async ({ address, link, mac }): Promise<ProbeResult<readonly PortProbeResult[]>> => {
    const source = selectSourceAddress(link, getIpFamily(address), address)
    const probed = await probePortsWithRetry(link, { source, destination: address, mac }, context)
    if (!("observation" in probed)) return probed
    const tcp = probed.observation.filter(({ protocol }) => protocol === "TCP")
    const failed = tcp.find(({ outcome }) => outcome !== "accepted")
    const open = tcp.find(({ mss }) => mss !== undefined)
    const results = new Map<unknown, Partial<PortProbeResult>>()
    for (const first of new Set([failed, open]))
      if (first !== undefined && source !== undefined)
        results.set(
          first,
          await samplePort(link, { source, destination: address, mac, port: first.port }, first, context),
        )
    return toProbeSuccess(
      probed.observation.map((attempt) => ({ ...attempt, mac: formatMac(mac), ...results.get(attempt) })),
    )
  })
  return combineProbeResults(probes)
}

/**
 * Probes the Service's ports on another node.
 * If an IPv4 probe gets no answer, sends a gratuitous ARP and retries, because that node may lack this node's MAC address.
 */
export const probePortsWithRetry: typeof probePorts = async (link, target, context) => {
  const { source } = target
  const probed = await probePorts(link, target, context)
  if (!("observation" in probed)) return probed
  const isSilent = probed.observation.some(({ outcome }) => outcome === "silent")
  if (!isSilent || source === undefined || getIpFamily(source) !== "ipv4") return probed
  const opened = openNeighborResolver(link, "ipv4", context)
  // Broadcast this node's IP and MAC address, because the probed node's own ARP request may have gone unanswered.
  // The probed node can use a Service IP as the ARP sender address, and this node may have the same IP on an interface.
  // Linux ignores ARP requests that come from one of its own IPs.
  if (opened.ok) await opened.value.request(source, undefined, true).finally(() => opened.value.close())
  const retried = await probePorts(link, target, context)
  if (!("observation" in retried)) return retried
  // Use the retry's result only for ports that did not respond to the first attempt.
  return toProbeSuccess(
    // Keep an ICMP error from the first attempt, because hosts rate-limit these errors and may not send another.
    probed.observation.map((first, i) => (first.outcome === "silent" ? (retried.observation[i] ?? first) : first)),
  )
}
