import type { ProbeResult } from "../../diagnosis/observations.ts"
import { parseMac } from "../../protocols/ethernet/mac.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { type Family, familyOf, type Ip, parseIp, isIpv6LinkLocal } from "../../protocols/ip.ts"
import type { SessionReport } from "../session/messages.ts"
import { probeError, type ProbeLink, type ProbeContext, systemError, succeed } from "./context.ts"
import { ownAddress, resolveMac } from "./resolver.ts"

/** The egress interface and next hop towards a BGP peer. */
export interface RouterPath {
  readonly link: ProbeLink
  readonly peer: Ip
  /** Absent if the peer is directly connected. */
  readonly gateway?: Ip
}

const maxNeighbours = 20_000

export function pathTo(
  { transport, address }: Pick<SessionReport, "transport" | "address">,
  { host, links }: Pick<ProbeContext, "host" | "links">,
): ProbeResult<RouterPath> {
  const peer = parseIp(transport.remote.address) ?? parseIp(address)
  if (peer === undefined) return probeError("not-known", "the address of the peer is not known yet")
  // A link-local peer cannot be found by a route lookup.
  const named = links.find(({ name }) => name === transport.interface)
  if (named !== undefined) return succeed({ link: named, peer })
  const path = host.reach(peer, transport.vrf)
  if (!path.ok && /^E(NET|HOST)UNREACH$/.test(path.error.code)) return probeError("no-route", path.error.message)
  if (!path.ok) return systemError(path.error)
  const link = links.find(({ index }) => index === path.value.interfaceIndex)
  const gateway = path.value.gateway === undefined ? undefined : parseIp(path.value.gateway)
  if (link === undefined) return probeError("failed", "the interface to the peer no longer exists")
  return succeed(omitUndefined({ link, peer, gateway }))
}

/** Resolves the MAC of the peer or its gateway, from the neighbor table if possible. */
export async function macOn(
  { link, peer, gateway }: RouterPath,
  context: ProbeContext,
): Promise<ProbeResult<Uint8Array>> {
  const near = gateway ?? peer
  const neighbours = context.host.neighbours(maxNeighbours)
  const cached = (neighbours.ok ? neighbours.value : []).find(
    ({ address, interfaceIndex, mac }) => address === near && interfaceIndex === link.index && mac.length === 6,
  )
  if (cached !== undefined) return succeed(cached.mac)
  const found = await resolveMac(link, near, context)
  const mac = found === undefined ? undefined : parseMac(found)
  return mac === undefined
    ? probeError("no-neighbour", `${near} does not answer ARP or NDP on ${link.name}`)
    : succeed(mac)
}

/** Selects a source address: one in the subnet of `near`, or else any that is not link-local. */
export const sourceOn = (link: ProbeLink, family: Family, near: Ip): Ip | undefined =>
  (familyOf(near) === family ? ownAddress(link, near) : undefined) ??
  link.addresses
    .filter(({ tentative }) => !tentative)
    .flatMap(({ address }) => parseIp(address) ?? [])
    .find((ip) => familyOf(ip) === family && !isIpv6LinkLocal(ip))
