import { lowerBound, memoize } from "../../common/collections.ts"
import type { ConfigResources, ParsedService } from "../../config/objects.ts"
import { getPrefixBounds } from "../../protocols/ip-range.ts"
import { getIpFamily, type Ip, ipFromNumber, ipToNumber, parseIp } from "../../protocols/ip.ts"
import { parsePrefix, toEnclosingPrefix } from "../../protocols/prefix.ts"
import { getSourceText } from "../../config/peer-sources.ts"

/** What else uses an address. */
export interface AddressUse {
  /**
   * `router`: never assigned. `host`, `api-server` and `answered`: assigned only on request. `external-ip`: assigned last among
   * pools of equal rank. Any tenant can list external IPs, and any host can answer ARP, so these two must not push other Services
   * into a pool of lower rank. `proxied`: one host answers for the whole pool, which only earns a warning.
   */
  readonly kind: "router" | "host" | "api-server" | "answered" | "proxied" | "external-ip"
  /**
   * A speaker is holding back the first announcement of this `answered` address, so that its Service can get another one. It says
   * so only if it has watched the address since its assignment, no node has been elected for it before, and its pool has no BGP.
   */
  readonly isWithheld?: true
  /** The speakers announce this `api-server` address, so no Service gets it, even on request. */
  readonly isAnnounced?: true
  /** A sentence such as "10.0.0.1 is also the address of node n1". */
  readonly text: string
}

export type AddressesInUse = ReadonlyMap<Ip, AddressUse>

/** Returns true if a Service does not get its previous address back because of this use. The others may be the Service itself. */
export const barsReturn = (use: AddressUse | undefined): boolean => use?.kind === "router" || use?.kind === "host"

/** Returns true if a host outside the cluster has the address, so that some clients will not reach a Service there. */
export const isOtherHost = (use: AddressUse | undefined): boolean =>
  use?.kind === "answered" || use?.kind === "proxied" || use?.kind === "api-server"

/** A Service on the API server's usual port is its front end, whose address is in the certificate for that reason. */
export const isOwnUse = (use: AddressUse, { ports }: ParsedService): boolean =>
  use.kind === "api-server" && !use.isAnnounced && ports.some(({ port }) => port === 6443)

/** Stands for the API server in `OtherHosts`. */
export const apiServerUser = "api-server"
export const ownApiUser = `${apiServerUser} announced`

function addUse(
  uses: Map<Ip, AddressUse>,
  kind: AddressUse["kind"],
  addresses: readonly (string | undefined)[],
  role: string,
): void {
  for (const text of addresses) {
    const address = parseIp(text ?? "")
    if (address !== undefined) uses.set(address, { kind, text: `${address} is also ${role}` })
  }
}

function toAnswer(address: Ip, user: string): AddressUse {
  const [mac, mark] = user.split(" ")
  const text = `${address} is also in use by the host with the MAC address ${mac}`
  if (mark === "proxied") return { kind: "proxied", text: `${text}, which answers for the whole pool` }
  return mark === "withheld" ? { kind: "answered", text, isWithheld: true } : { kind: "answered", text }
}

/** A CIDR counts as a whole node subnet if it is at least a /24 (IPv6: /64) and contains a node's address. */
const listWideCidrs = memoize(({ spec }: ConfigResources["pools"][number]) =>
  spec.addresses
    .flatMap((text) => parsePrefix(text) ?? [])
    .filter(({ family, length }) => length <= (family === "ipv4" ? 24 : 64))
    .map((cidr) => ({ family: cidr.family, text: cidr.text, ...getPrefixBounds(cidr) })),
)

/**
 * Finds the addresses of nodes, gateways, BGP peers and other hosts, and the network and broadcast addresses of their subnets. A
 * speaker lists up to four gateways in the condition `Gateways` of its ConfigurationState, and never announces them.
 */
export function findConfiguredAddresses(resources: ConfigResources): AddressesInUse {
  const { nodes, peers, pools, gateways = [], apiAddresses, ownApiAddress } = resources
  const uses = new Map<Ip, AddressUse>()
  const reports = gateways.toSorted((a, b) => (a.node < b.node ? 1 : -1))
  const hosts = reports.flatMap(({ otherHosts = [] }) => [...otherHosts])
  for (const [address, user] of hosts)
    if (!user.startsWith(apiServerUser) && !uses.get(address)?.isWithheld) uses.set(address, toAnswer(address, user))
  // A command knows these from the controller's report.
  const reported = hosts.flatMap(([address, user]) => (user === apiServerUser ? address : []))
  addUse(uses, "api-server", apiAddresses ?? reported, "an address of the API server")
  const own = ownApiAddress ?? (apiAddresses ? undefined : hosts.find(([, user]) => user === ownApiUser)?.[0])
  if (own !== undefined)
    uses.set(own, { kind: "api-server", text: `${own} is also the API server's address`, isAnnounced: true })
  for (const { node, addresses } of reports) addUse(uses, "router", addresses, `the gateway of node ${node}`)

  for (const peer of peers) {
    // The speakers report the routers that only they know with their gateways.
    const listValues = (field: "peerAddress" | "sourceAddress") => {
      const source = getSourceText(peer, field)
      if (source === undefined) return [peer.spec[field]]
      return source.startsWith("label:") ? nodes.map(({ labels }) => labels[source.slice("label:".length)]) : []
    }
    addUse(uses, "router", listValues("peerAddress"), `the address of BGPPeer ${peer.name}`)
    addUse(uses, "host", listValues("sourceAddress"), `the source address of BGPPeer ${peer.name}`)
  }

  // Nodes come last, because a node that is also a gateway or BGP peer is no router.
  for (const { name, internalIPs, externalIPs = [] } of nodes)
    addUse(uses, "host", [...internalIPs, ...externalIPs], `the address of node ${name}`)

  // Find the network and broadcast addresses of the nodes' subnets.
  // Node objects have no netmasks, so guess from the pools' CIDRs.
  const nodeIps = nodes.flatMap(({ internalIPs }) => internalIPs)
  // Each router has the first address of an IPv6 subnet (RFC 4291 §2.6.1), however small the pool is that contains it.
  for (const ip of nodeIps.filter((one) => getIpFamily(one) === "ipv6")) {
    const { address, text } = toEnclosingPrefix(ip, 64)
    if (!uses.has(address)) addUse(uses, "host", [address], `the routers' anycast address in the node subnet ${text}`)
  }
  const numbers = new Map(
    Map.groupBy(nodeIps, getIpFamily)
      .entries()
      .map(([family, ips]) => [family, ips.map(ipToNumber).sort((a, b) => (a < b ? -1 : 1))]),
  )
  for (const subnet of pools.flatMap(listWideCidrs)) {
    const { family, text, first, last } = subnet
    const sorted = numbers.get(family) ?? []
    if (lowerBound(sorted, first) === lowerBound(sorted, last + 1n)) continue
    addUse(uses, "host", [ipFromNumber(first, family)], `the network address of the node subnet ${text}`)
    if (family === "ipv4")
      addUse(uses, "host", [ipFromNumber(last, family)], `the broadcast address of the node subnet ${text}`)
  }
  return uses
}

/**
 * Finds a Service's addresses that were not assigned by this controller: cluster IPs, external IPs, and addresses from another
 * load balancer. `loadBalancerClass` is this controller's class, or empty if it has none.
 */
export function findServiceAddresses(service: ParsedService, loadBalancerClass: string): AddressesInUse {
  const { key, clusterIPs, externalIPs = [], ingress } = service
  const uses = new Map<Ip, AddressUse>()
  addUse(uses, "external-ip", externalIPs, `an external IP of Service ${key}`)
  addUse(uses, "host", clusterIPs, `the cluster IP of Service ${key}`)
  if ((service.loadBalancerClass ?? "") !== loadBalancerClass)
    for (const { ip } of ingress) addUse(uses, "host", [ip], `assigned to Service ${key} by another load balancer`)
  return uses
}
