import type { NetworkInterface } from "../../common/host-network.ts"
import { getIpFamily, type Ip, type IpFamily, parseIp } from "../../protocols/ip.ts"
import { prefixContains, toEnclosingPrefix } from "../../protocols/prefix.ts"

/** A node with a speaker. */
export interface DrainingNode {
  readonly name: string
  /** Its internal addresses. */
  readonly addresses: readonly string[]
  readonly macs: readonly string[]
  /**
   * A `leaving` node has left gossip, and may lose its link at any moment. A `down` node may still track connections
   * that lead nowhere, as after k3s-killall.sh, so it gets no packets.
   */
  readonly state: "up" | "leaving" | "down"
}

export interface Peer extends Omit<DrainingNode, "addresses"> {
  readonly address: Ip
}

/** The link that has this node's internal address of one family, and the other nodes in its subnet, by name. */
export interface Segment {
  readonly interfaceIndex: number
  readonly interfaceName: string
  readonly isUp: boolean
  /** This node's addresses on the link. */
  readonly addresses: readonly Ip[]
  readonly peers: readonly Peer[]
}

/** Returns undefined if no interface has an internal address of this node in that family. */
export function findSegment(
  family: IpFamily,
  self: string,
  nodes: readonly DrainingNode[],
  interfaces: readonly NetworkInterface[],
): Segment | undefined {
  const listIps = (addresses: readonly string[] = []) =>
    addresses.flatMap((text) => parseIp(text) ?? []).filter((ip) => getIpFamily(ip) === family)
  const [own] = listIps(nodes.find(({ name }) => name === self)?.addresses)
  const isOwn = ({ address }: { readonly address: string }) => parseIp(address) === own
  const link = own && interfaces.find(({ addresses }) => addresses.some(isOwn))
  if (own === undefined || link === undefined) return undefined
  // DHCPv6 assigns a /128, and the router advertises the /64 around it.
  const length = Math.min(link.addresses.find(isOwn)?.prefixLength ?? 0, 64)
  const subnet = toEnclosingPrefix(own, length)
  const peers = nodes.flatMap(({ addresses, ...node }) => {
    const address = listIps(addresses).find((ip) => prefixContains(subnet, ip))
    return address === undefined || node.name === self ? [] : { ...node, address }
  })
  return {
    interfaceIndex: link.index,
    interfaceName: link.name,
    isUp: link.up,
    addresses: listIps(link.addresses.map(({ address }) => address)),
    peers,
  }
}

/** Maps each MAC to its node's address. A MAC that several nodes have, as some virtual interfaces do, names none of them. */
export function mapPeerMacs(peers: readonly Peer[]): ReadonlyMap<string, Ip> {
  const pairs = peers.flatMap(({ macs, address }) => [...new Set(macs)].map((mac) => [mac, address] as const))
  const byMac = Map.groupBy(pairs, ([mac]) => mac)
  return new Map(pairs.filter(([mac]) => byMac.get(mac)?.length === 1))
}
