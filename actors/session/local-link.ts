import type { InterfaceAddress } from "../../common/host-network.ts"
import { getIpFamily, type Ip, isIpv6LinkLocal, isLinkLocal, parseIp } from "../../protocols/ip.ts"
import { isInSubnet } from "../../protocols/prefix.ts"
import type { Environment, TcpConnection } from "../../supervision/environment.ts"

/** The interface that has the local address of a BGP connection. */
export interface LocalLink {
  readonly index: number
  /** The addresses that can be next hops. A deprecated one is left out if it has a successor. */
  readonly addresses: readonly Ip[]
  /** True if the peer is in one of the interface's subnets. */
  readonly hasPeer: boolean
}

/**
 * Reads the interface of an open connection. Returns undefined if none has the local address, or if they cannot be read.
 * @param last The previous result. It saves reading all addresses, of which a node can have thousands.
 */
export function readLocalLink({ network }: Environment, tcp: TcpConnection, last?: LocalLink): LocalLink | undefined {
  const local = tcp.local?.address
  const peer = parseIp(tcp.remote.address)
  if (peer === undefined) return undefined

  const search = (index: number | undefined): LocalLink | undefined => {
    const all = network.listAddresses?.(index)
    if (all?.ok !== true) return undefined
    const indexes = all.value.filter(({ address }) => address === local).map(({ index }) => index)
    const links = indexes.map((index) => describeLink(index, all.value, peer))
    // A loopback interface can have the same address.
    return links.find(({ hasPeer }) => hasPeer) ?? links[0]
  }

  // The VLANs of one card have the same link-local address.
  if (tcp.zone !== undefined) return search(network.interfaceIndex?.(tcp.zone))
  return (last && search(last.index)) ?? search(undefined)
}

function describeLink(index: number, all: readonly InterfaceAddress[], peer: Ip): LocalLink {
  const own = all.filter((address) => address.index === index && !address.tentative)
  const parse = (some: readonly InterfaceAddress[]) =>
    some.flatMap(({ address }) => parseIp(address) ?? []).filter((ip) => ip !== "::1" && !ip.startsWith("127."))
  const preferred = parse(own.filter(({ deprecated }) => !deprecated))
  const hasSuccessor = (old: Ip) =>
    preferred.some((ip) => getIpFamily(ip) === getIpFamily(old) && isLinkLocal(ip) === isLinkLocal(old))
  const addresses = [
    ...preferred,
    ...parse(own.filter(({ deprecated }) => deprecated)).filter((ip) => !hasSuccessor(ip)),
  ]
  // Some hosting providers route 169.254.0.0/16, so only an IPv6 link-local address proves that the peer is on the link.
  return { index, addresses, hasPeer: isIpv6LinkLocal(peer) || own.some((address) => isInSubnet(peer, address)) }
}

/**
 * Gives a link without an IPv4 address the router ID in its place, as FRR does. Unlike FRR, it does so only if the ID is an
 * address of this host, because the router would otherwise send the traffic elsewhere.
 */
export function borrowRouterId({ network }: Environment, link: LocalLink, routerId: string | undefined): LocalLink {
  const id = parseIp(routerId ?? "")
  if (id === undefined || link.addresses.some((ip) => getIpFamily(ip) === "ipv4")) return link
  const all = network.listAddresses?.()
  const isOwn = all?.ok === true && all.value.some(({ address }) => address === id)
  return isOwn ? { ...link, addresses: [...link.addresses, id] } : link
}

/**
 * Lets a route without a gateway count as a subnet, for a link with an IPv4 /32 and no global IPv6 address. Such a route may
 * lead to the router's loopback address, where a link-local next hop fails, so a link that has a choice does not take the risk.
 */
export function followDirectRoute({ routing }: Environment, link: LocalLink, peer: string, vrf?: string): LocalLink {
  if (link.hasPeer || link.addresses.some((ip) => getIpFamily(ip) === "ipv6" && !isLinkLocal(ip))) return link
  const route = routing?.reach(peer, vrf)
  const hasPeer = route?.ok === true && route.value.gateway === undefined && route.value.interfaceIndex === link.index
  return { ...link, hasPeer }
}
