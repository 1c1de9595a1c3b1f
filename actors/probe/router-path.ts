import type { Looked } from "../../diagnosis/observations.ts"
import { parseMac } from "../../protocols/ethernet/mac.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { type Family, familyOf, type Ip, parseIp } from "../../protocols/ip.ts"
import type { SessionReport } from "../session/messages.ts"
import { hindered, type Link, type Looking, refused, seen } from "./looking.ts"
import { ownAddress, resolveMac } from "./neighbourhood.ts"

/** How packets to a BGP peer leave this node. */
export interface RouterPath {
  readonly link: Link
  readonly peer: Ip
  /** Absent: the peer is on the link. */
  readonly gateway?: Ip
}

const maxNeighbours = 20_000

export function pathTo(
  { transport, address }: Pick<SessionReport, "transport" | "address">,
  { host, links }: Pick<Looking, "host" | "links">,
): Looked<RouterPath> {
  const peer = parseIp(transport.remote.address) ?? parseIp(address)
  if (peer === undefined) return hindered("not-known", "the address of the peer is not known yet")
  // A link-local address means nothing without its link.
  const named = links.find(({ name }) => name === transport.interface)
  if (named !== undefined) return seen({ link: named, peer })
  const way = host.reach(peer, transport.vrf)
  if (!way.ok && /^E(NET|HOST)UNREACH$/.test(way.error.code)) return hindered("no-route", way.error.message)
  if (!way.ok) return refused(way.error)
  const link = links.find(({ index }) => index === way.value.interfaceIndex)
  const gateway = way.value.gateway === undefined ? undefined : parseIp(way.value.gateway)
  if (link === undefined) return hindered("failed", "the interface to the peer is gone")
  return seen(omitUndefined({ link, peer, gateway }))
}

/** The MAC of the peer, or of the router that leads to it. */
export async function macOn({ link, peer, gateway }: RouterPath, context: Looking): Promise<Looked<Uint8Array>> {
  const near = gateway ?? peer
  const neighbours = context.host.neighbours(maxNeighbours)
  const cached = (neighbours.ok ? neighbours.value : []).find(
    ({ address, interfaceIndex, mac }) => address === near && interfaceIndex === link.index && mac.length === 6,
  )
  if (cached !== undefined) return seen(cached.mac)
  const found = await resolveMac(link, near, context)
  const mac = found === undefined ? undefined : parseMac(found)
  return mac === undefined ? hindered("no-neighbour", `${near} does not answer ARP or NDP on ${link.name}`) : seen(mac)
}

/** An address of this node from which an answer finds back: in the subnet of the router, or any that is not link-local. */
export const sourceOn = (link: Link, family: Family, near: Ip): Ip | undefined =>
  (familyOf(near) === family ? ownAddress(link, near) : undefined) ??
  link.addresses
    .filter(({ tentative }) => !tentative)
    .flatMap(({ address }) => parseIp(address) ?? [])
    .find((ip) => familyOf(ip) === family && !/^fe[89ab]/.test(ip))
