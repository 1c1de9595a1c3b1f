import { memoize } from "../../common/collections.ts"
import type { NetworkInterface } from "../../common/host-network.ts"
import { getIpFamily, type Ip, type IpFamily, isIpv6LinkLocal, parseIp } from "../../protocols/ip.ts"
import { type Prefix, prefixContains, toEnclosingPrefix } from "../../protocols/prefix.ts"

/** A node with a speaker. */
export interface DrainingNode {
  readonly name: string
  readonly internalIps: readonly Ip[]
  /** Its address in each of its subnets, from gossip. */
  readonly linkIps: readonly Ip[]
  readonly macs: readonly string[]
  /** See `NodeMeta.provenPlanes`. */
  readonly provenPlanes?: number | undefined
  /**
   * A `leaving` node has left gossip, and may lose its link at any moment. A `down` node may still track connections
   * that lead nowhere, as after k3s-killall.sh, so it gets no packets.
   */
  readonly state: "up" | "leaving" | "down"
}

export interface Peer extends Pick<DrainingNode, "name" | "macs" | "state"> {
  readonly address: Ip
}

/** One family on one interface of this node, and the other nodes in its subnets, by name. */
export interface Segment {
  readonly family: IpFamily
  readonly interfaceIndex: number
  readonly interfaceName: string
  /** True if the interface has this node's InternalIP. */
  readonly isInternal: boolean
  readonly isUp: boolean
  readonly subnets: readonly Prefix[]
  /** This node's addresses, on all interfaces. */
  readonly addresses: readonly Ip[]
  readonly peers: readonly Peer[]
}

/** Lists an interface's addresses that have neighbors, each with its subnet. */
const listLinkAddresses = memoize(({ loopback, noArp, addresses }: NetworkInterface) =>
  (loopback || noArp ? [] : addresses).flatMap(({ address, prefixLength }) => {
    const ip = parseIp(address)
    if (ip === undefined || isIpv6LinkLocal(ip)) return []
    // DHCPv6 assigns a /128, and the router advertises the /64 around it.
    return { ip, subnet: toEnclosingPrefix(ip, Math.min(prefixLength, 64)) }
  }),
)

/** Returns a segment for each interface that has a subnet of the family. A single IPv4 address counts only as the InternalIP. */
export function listSegments(
  family: IpFamily,
  self: string,
  nodes: readonly DrainingNode[],
  interfaces: readonly NetworkInterface[],
): readonly Segment[] {
  const isOfFamily = (ip: Ip) => getIpFamily(ip) === family
  const internalIp = nodes.find(({ name }) => name === self)?.internalIps.find(isOfFamily)

  const links = interfaces.map((link) => ({ link, own: listLinkAddresses(link).filter(({ ip }) => isOfFamily(ip)) }))
  const internal = internalIp && interfaces.find((link) => link.addresses.some(({ address }) => address === internalIp))
  const usable = links.filter(({ link, own }) => link === internal || own.some(({ subnet }) => !isSingle(subnet)))
  const addresses = usable.flatMap(({ own }) => own.map(({ ip }) => ip))

  return usable.map(({ link, own }) => {
    // A local bridge, such as Docker's, has the same address on each node.
    const isNeighbor = (ip: Ip) => !addresses.includes(ip) && own.some(({ subnet }) => prefixContains(subnet, ip))
    const peers = nodes.flatMap(({ name, internalIps, linkIps, macs, state }) => {
      const address = [...internalIps, ...linkIps].find(isNeighbor)
      return address === undefined || name === self ? [] : { name, address, macs, state }
    })
    return {
      family,
      interfaceIndex: link.index,
      interfaceName: link.name,
      isInternal: link === internal,
      isUp: link.up,
      subnets: own.map(({ subnet }) => subnet),
      addresses,
      peers,
    }
  })
}

const isSingle = ({ family, length }: Prefix) => family === "ipv4" && length === 32

/** Returns one address in each subnet of these interfaces. Other nodes pass packets to it. */
export function selectLinkAddresses(links: readonly NetworkInterface[]): readonly Ip[] {
  const all = links.flatMap(listLinkAddresses).filter(({ subnet }) => !isSingle(subnet))
  return Array.from(Map.groupBy(all, ({ subnet }) => subnet.text).values(), ([first]) => first?.ip ?? []).flat()
}

/** Maps each MAC to its node's address. A MAC that several nodes have, as some virtual interfaces do, names none of them. */
export function mapPeerMacs(peers: readonly Peer[]): ReadonlyMap<string, Ip> {
  const pairs = peers.flatMap(({ macs, address }) => [...new Set(macs)].map((mac) => [mac, address] as const))
  const byMac = Map.groupBy(pairs, ([mac]) => mac)
  return new Map(pairs.filter(([mac]) => byMac.get(mac)?.length === 1))
}
