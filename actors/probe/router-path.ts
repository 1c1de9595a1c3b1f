import type { ProbeResult } from "../../diagnosis/observations.ts"
import { parseMac } from "../../protocols/ethernet/mac.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { type IpFamily, getIpFamily, type Ip, parseIp, isIpv6LinkLocal } from "../../protocols/ip.ts"
import type { BgpSessionReport } from "../session/messages.ts"
import {
  toProbeFailure,
  type ProbeLink,
  type ProbeContext,
  toProbeSystemError,
  toProbeSuccess,
  maxNeighborsRead,
} from "./context.ts"
import { findSourceAddress, resolveMac } from "./resolver.ts"

/** The egress interface and next hop towards a BGP peer. */
export interface RouterPath {
  readonly link: ProbeLink
  readonly peer: Ip
  /** The next hop toward the peer. Absent if the peer is directly connected. */
  readonly gateway?: Ip
}

/** Looks up the route to a BGP peer in the kernel. Sends no packets. */
export function findRouterPath(
  { transport, address }: Pick<BgpSessionReport, "transport" | "address">,
  { host, links }: Pick<ProbeContext, "host" | "links">,
): ProbeResult<RouterPath> {
  const peer = parseIp(transport.remote.address) ?? parseIp(address)
  if (peer === undefined) return toProbeFailure("not-known", "the unnumbered BGP peer has not been discovered yet")
  // If the BGP session names its interface, use that interface. A route lookup cannot find a link-local peer.
  const named = links.find(({ name }) => name === transport.interface)
  if (named !== undefined) return toProbeSuccess({ link: named, peer })
  const path = host.reach(peer, transport.vrf)
  if (!path.ok && /^E(NET|HOST)UNREACH$/.test(path.error.code)) return toProbeFailure("no-route", path.error.message)
  if (!path.ok) return toProbeSystemError(path.error)
  const link = links.find(({ index }) => index === path.value.interfaceIndex)
  const gateway = path.value.gateway === undefined ? undefined : parseIp(path.value.gateway)
  if (link === undefined) return toProbeFailure("failed", "the interface that leads to the BGP peer no longer exists")
  return toProbeSuccess(omitUndefined({ link, peer, gateway }))
}

/** Resolves the MAC of the peer or its gateway, from the neighbor table if possible. */
export async function resolveNextHopMac(
  { link, peer, gateway }: RouterPath,
  context: ProbeContext,
): Promise<ProbeResult<Uint8Array>> {
  const near = gateway ?? peer
  const neighbors = context.host.neighbors(maxNeighborsRead)
  const cached = (neighbors.ok ? neighbors.value : []).find(
    ({ address, interfaceIndex, mac }) => address === near && interfaceIndex === link.index && mac.length === 6,
  )
  if (cached !== undefined) return toProbeSuccess(cached.mac)
  const found = await resolveMac(link, near, context)
  const mac = found === undefined ? undefined : parseMac(found)
  return mac === undefined
    ? toProbeFailure("no-neighbor", `the next hop ${near} does not answer ARP or NDP on interface ${link.name}`)
    : toProbeSuccess(mac)
}

/** Selects a source address: one in the subnet of `target`, or else any that is not link-local. */
export const selectSourceAddress = (link: ProbeLink, family: IpFamily, target: Ip): Ip | undefined =>
  (getIpFamily(target) === family ? findSourceAddress(link, target) : undefined) ??
  link.addresses
    .filter(({ tentative }) => !tentative)
    .flatMap(({ address }) => parseIp(address) ?? [])
    .find((ip) => getIpFamily(ip) === family && !isIpv6LinkLocal(ip))
