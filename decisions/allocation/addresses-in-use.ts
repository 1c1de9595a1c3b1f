import type { ConfigResources, ParsedService } from "../../config/objects.ts"
import { getPrefixBounds } from "../../protocols/ip-range.ts"
import { type Ip, ipFromNumber, parseIp } from "../../protocols/ip.ts"
import { parsePrefix, prefixContains } from "../../protocols/prefix.ts"

/** Addresses that are already in use or are unusable, each with a sentence such as "10.0.0.1 is also the address of node n1". */
export type AddressesInUse = ReadonlyMap<Ip, string>

function addUse(uses: Map<Ip, string>, addresses: readonly (string | undefined)[], describe: (ip: Ip) => string): void {
  for (const text of addresses) {
    const address = parseIp(text ?? "")
    if (address !== undefined) uses.set(address, describe(address))
  }
}

/** Finds the addresses of nodes and BGP peers, and the network and broadcast addresses of their subnets. */
export function findConfiguredAddresses(resources: ConfigResources): AddressesInUse {
  const { nodes, peers, pools } = resources
  const uses = new Map<Ip, string>()
  for (const { name, spec } of peers) {
    addUse(uses, [spec.peerAddress], (ip) => `${ip} is also the address of BGPPeer ${name}`)
    addUse(uses, [spec.sourceAddress], (ip) => `${ip} is also the source address of BGPPeer ${name}`)
  }
  for (const { name, internalIPs, externalIPs = [] } of nodes)
    addUse(uses, [...internalIPs, ...externalIPs], (ip) => `${ip} is also the address of node ${name}`)
  // Find the network and broadcast addresses of the nodes' subnets.
  // Node objects have no netmasks, so guess from the pools' CIDRs.
  for (const subnet of pools.flatMap(({ spec }) => spec.addresses.flatMap((text) => parsePrefix(text) ?? []))) {
    const { family, length, text } = subnet
    // Assume that a CIDR is a whole node subnet if it is at least a /24 (IPv6: /64) and contains a node's address.
    if (length > (family === "ipv4" ? 24 : 64)) continue
    if (!nodes.some(({ internalIPs }) => internalIPs.some((ip) => prefixContains(subnet, ip)))) continue
    const { first, last } = getPrefixBounds(subnet)
    const [firstIp, lastIp] = [ipFromNumber(first, family), ipFromNumber(last, family)]
    uses.set(firstIp, `${firstIp} is also the network address of the node subnet ${text}`)
    if (family === "ipv4") uses.set(lastIp, `${lastIp} is also the broadcast address of the node subnet ${text}`)
  }
  return uses
}

/**
 * Finds a Service's addresses that were not assigned by this controller: cluster IPs, external IPs, and addresses from another
 * load balancer. `loadBalancerClass` is this controller's class, or empty if it has none.
 */
export function findServiceAddresses(service: ParsedService, loadBalancerClass: string): AddressesInUse {
  const { key, clusterIPs, externalIPs = [], ingress } = service
  const uses = new Map<Ip, string>()
  addUse(uses, clusterIPs, (ip) => `${ip} is also the cluster IP of Service ${key}`)
  addUse(uses, externalIPs, (ip) => `${ip} is also an external IP of Service ${key}`)
  if ((service.loadBalancerClass ?? "") !== loadBalancerClass)
    for (const entry of ingress)
      addUse(uses, [entry.ip], (ip) => `${ip} is also assigned to Service ${key} by another load balancer`)
  return uses
}
