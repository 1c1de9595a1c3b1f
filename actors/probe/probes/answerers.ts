import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { ResolutionObservation, ArpNdpProbeOutcome, ProbeResult } from "../../../diagnosis/observations.ts"
import { formatMac } from "../../../protocols/ethernet/mac.ts"
import { getIpFamily, type Ip, parseIp } from "../../../protocols/ip.ts"
import {
  toProbeFailure,
  type ProbeLink,
  type ProbeContext,
  sleepInProbe,
  toProbeSystemError,
  toProbeSuccess,
  roundMs,
  combineProbeResults,
} from "../context.ts"
import { type NeighborResolver, openNeighborResolver, findSourceAddress, type SentRequest } from "../resolver.ts"
import { findLeaderAddress, selectProbeLinks } from "../segments.ts"

/**
 * How long to wait for replies to the first ARP or NDP probe. Linux delays proxy ARP replies by up to 800 ms (`proxy_delay`),
 * and its timer wheel adds up to 80 ms.
 */
const proxyDelayMs = 900
/** The time within which the node that announces an address is expected to answer an ARP or NDP request. */
const promptMs = 20
const replyTimeoutMs = 400

const results = new WeakMap<ProbeContext, Promise<ProbeResult<readonly ResolutionObservation[]>>>()

/**
 * Finds the hosts that answer ARP or NDP for the Service's addresses. Repeated calls during one diagnosis share the
 * result.
 */
export function probeAddressResolution(context: ProbeContext): Promise<ProbeResult<readonly ResolutionObservation[]>> {
  const result = results.get(context) ?? probeAll(context)
  results.set(context, result)
  return result
}

async function probeAll(context: ProbeContext): Promise<ProbeResult<readonly ResolutionObservation[]>> {
  const { addresses, leader } = context.subject
  // The announcing node must not probe its own address. It would treat any reply as an address conflict (RFC 5227 §2.4).
  if (leader?.isThisNode === true)
    return toProbeFailure(
      "not-known",
      "the ARP or NDP test is skipped on this node because this node announces the address itself",
    )
  const probes = addresses
    .flatMap((text) => parseIp(text) ?? [])
    .flatMap((address) =>
      selectProbeLinks(address, context.links, leader).map(
        async (link): Promise<ProbeResult<ResolutionObservation[]>> => {
          const opened = openNeighborResolver(link, getIpFamily(address), context)
          if (!opened.ok) return toProbeSystemError(opened.error)
          try {
            return toProbeSuccess([await probeLink(link, address, opened.value, context)])
          } finally {
            opened.value.close()
          }
        },
      ),
    )
  return combineProbeResults(probes)
}

async function probeLink(
  link: ProbeLink,
  address: Ip,
  resolver: NeighborResolver,
  { subject: { leader }, environment }: ProbeContext,
): Promise<ResolutionObservation> {
  async function collect(target: Ip, sent: SentRequest, waitMs = replyTimeoutMs): Promise<ArpNdpProbeOutcome> {
    await sleepInProbe(environment, waitMs)
    const replies = resolver.replies
      .filter(({ ip, to, atMs }) => ip === target && to === sent.sender && atMs >= sent.atMs)
      .map(({ mac, atMs }) => ({ mac, afterMs: roundMs(atMs - sent.atMs) }))
    return { requestsSent: 1, replies }
  }
  const request = async (target: Ip, to?: string) => collect(target, await resolver.request(target, to))

  // Send an ARP or NDP request with this node's IP as the sender, as a client would. Hosts with proxy ARP ignore
  // requests that have no sender IP.
  const first = await collect(address, await resolver.request(address, undefined, true), proxyDelayMs)
  const isInSubnet = findSourceAddress(link, address) !== undefined
  const common = { address, interface: link.name, ownMac: formatMac(link.mac), isInSubnet }
  // Ignore late ARP or NDP replies from the node that announces the address.
  // The announcing node answers within milliseconds, so a late reply probably belongs to an unrelated request.
  const replies = first.replies.filter(({ mac, afterMs }) => afterMs < promptMs || !leader?.macs.includes(mac))
  if (replies.length > 0 || leader === undefined) return { ...common, byBroadcast: first }

  // Repeat the request, for ARP with the sender IP 0.0.0.0. Replies are matched to requests by that IP.
  // The kernel's own ARP requests use this node's real IP, so their replies cannot be counted by mistake.
  const second = await request(address)
  if (second.replies.length > 0) return { ...common, byBroadcast: { requestsSent: 2, replies: second.replies } }
  const nodeAddress = findLeaderAddress(link, getIpFamily(address), leader)
  const forNode = nodeAddress && (await request(nodeAddress))
  const mac = forNode?.replies[0]?.mac ?? (leader.macs.length === 1 ? leader.macs[0] : undefined)
  return omitUndefined({
    ...common,
    byBroadcast: { requestsSent: 2, replies: [] },
    byUnicast: mac === undefined ? undefined : await request(address, mac),
    forNodeAddress: forNode && nodeAddress && { address: nodeAddress, ...forNode },
  })
}
