import { formatMac, areBytesEqual } from "../../protocols/ethernet/mac.ts"
import { type Ip, parseIp, isIpv6LinkLocal } from "../../protocols/ip.ts"
import { deriveLinkLocalAddress } from "../../protocols/ndp/link-local.ts"
import { type ProbeLink, type ProbeContext, maxNeighborsRead } from "./context.ts"
import { findSourceAddress, resolveMac } from "./resolver.ts"
import type { RouterPath } from "./router-path.ts"

/** The source address (on this node) and the destination address (on a BGP peer) of a test connection. */
export interface AddressPair {
  readonly source: Ip
  readonly destination: Ip
}

const anyLinkLocal = "fe80::1" as Ip

/**
 * Finds a source and destination IP for which the router expects no TCP MD5 password, or returns undefined.
 * A test connection between them shows whether the password is at fault.
 */
export async function findAlternateSource(
  nextHop: RouterPath,
  nextHopMac: Uint8Array,
  avoid: Ip,
  context: ProbeContext,
): Promise<AddressPair | undefined> {
  const { link, peer, gateway } = nextHop
  const { host, subject } = context
  // To test whether the TCP MD5 password is at fault, connect from another IP of this node.
  // Routers require the password only from the BGP neighbor's IP.
  const second = findSecondAddress(link, avoid, peer, subject.addresses)
  if (second !== undefined) return { source: second, destination: peer }
  // Fall back to an IPv6 link-local source address, because this node has no second IP in the router's subnet.
  // The goal is to connect without the TCP MD5 password, which the router requires from the BGP session's own IP.
  const own = findSourceAddress(link, anyLinkLocal)
  if (own === undefined || own === avoid || gateway !== undefined) return undefined
  const neighbors = host.neighbors(maxNeighborsRead)
  const known = neighbors.ok
    ? neighbors.value.find(
        (entry) =>
          entry.interfaceIndex === link.index && areBytesEqual(entry.mac, nextHopMac) && isIpv6LinkLocal(entry.address),
      )
    : undefined
  const destination = parseIp(known?.address ?? "") ?? deriveLinkLocalAddress(nextHopMac)
  const found = await resolveMac(link, destination, context)
  return found === formatMac(nextHopMac) ? { source: own, destination } : undefined
}

const findSecondAddress = (link: ProbeLink, source: Ip, peer: Ip, services: readonly string[]): Ip | undefined =>
  link.addresses
    .filter(({ address }) => address !== source && !services.includes(address))
    .filter((candidate) => findSourceAddress({ addresses: [candidate] }, peer) !== undefined)
    .flatMap(({ address }) => parseIp(address) ?? [])[0]
