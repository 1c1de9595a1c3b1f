import type { ConfigurationFacts, ServiceFacts } from "../../config/facts.ts"
import { getPrefixBounds } from "../../protocols/ip-range.ts"
import { type Ip, ipFromNumber, parseIp } from "../../protocols/ip.ts"
import { parsePrefix, prefixContains } from "../../protocols/prefix.ts"

/** Addresses that are in use or unusable. Each value completes the sentence "192.0.2.1 is …". */
export type AddressesInUse = ReadonlyMap<Ip, string>

function addUse(uses: Map<Ip, string>, addresses: readonly (string | undefined)[], description: string): void {
  for (const text of addresses) {
    const address = parseIp(text ?? "")
    if (address !== undefined) uses.set(address, description)
  }
}

/** Finds the addresses of nodes and BGP peers, and the network and broadcast addresses of their subnets. */
export function findAddressesInConfiguration({ nodes, peers, pools }: ConfigurationFacts): AddressesInUse {
  const uses = new Map<Ip, string>()
  for (const { name, spec } of peers) {
    addUse(uses, [spec.peerAddress], `the address of BGPPeer ${name}`)
    addUse(uses, [spec.sourceAddress], `the source address of BGPPeer ${name}`)
  }
  for (const { name, internalIPs, externalIPs = [] } of nodes)
    addUse(uses, [...internalIPs, ...externalIPs], `the address of node ${name}`)
  // The API does not show netmasks. A CIDR of a usual subnet size that contains a node is taken for its subnet.
  for (const subnet of pools.flatMap(({ spec }) => spec.addresses.flatMap((text) => parsePrefix(text) ?? []))) {
    const { family, length, text } = subnet
    if (length > (family === "ipv4" ? 24 : 64)) continue
    if (!nodes.some(({ internalIPs }) => internalIPs.some((ip) => prefixContains(subnet, ip)))) continue
    const { first, last } = getPrefixBounds(subnet)
    uses.set(ipFromNumber(first, family), `the network address of ${text}, which contains nodes`)
    if (family === "ipv4")
      uses.set(ipFromNumber(last, family), `the broadcast address of ${text}, which contains nodes`)
  }
  return uses
}

/** Finds the addresses of a Service that do not come from the controller with this class (empty for none). */
export function findAddressesInServices(service: ServiceFacts, loadBalancerClass: string): AddressesInUse {
  const { key, clusterIPs, externalIPs = [], ingress } = service
  const uses = new Map<Ip, string>()
  addUse(uses, clusterIPs, `the cluster IP of Service ${key}`)
  addUse(uses, externalIPs, `an external IP of Service ${key}`)
  if ((service.loadBalancerClass ?? "") !== loadBalancerClass)
    for (const { ip } of ingress) addUse(uses, [ip], `assigned to Service ${key} by another load balancer`)
  return uses
}
