import type { NetworkInterface } from "../../common/host-network.ts"
import type { LocalNodeRankInLayer2Election } from "../../cluster/liveness/state.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import { includesInterface } from "./answers.ts"
import type { ArpNdpResponderEntry, Layer2FailureDetectionConfig } from "./messages.ts"

/**
 * Returns this node's position in the layer 2 election for an address: its role, and the nodes that rank above it.
 * Returns undefined if the failure detector of the interface `link` should ignore the address.
 */
export function getLocalNodeRankInLayer2Election(
  { link, arp, ndp }: { readonly link: NetworkInterface; readonly arp: boolean; readonly ndp: boolean },
  failureDetection: Layer2FailureDetectionConfig,
  ip: Ip,
  address: ArpNdpResponderEntry | undefined,
): LocalNodeRankInLayer2Election | undefined {
  if (address === undefined || !includesInterface(address.interfaces, link.name)) return undefined
  if (!(getIpFamily(ip) === "ipv4" ? arp : ndp)) return undefined
  const { role, ahead = [], aheadWithStaleGossip, interfacesOf } = address
  // Without gossip, skip conflict detection for an address that this node announces. Other speakers would be mistaken
  // for hosts outside the cluster.
  if (role === "own" && failureDetection.gossip === undefined) return undefined
  const elsewhere = ahead.filter((name) => interfacesOf?.[name]?.includes(link.name) === false)
  return omitUndefined({
    ip,
    role,
    ahead,
    elsewhere: elsewhere.length > 0 ? elsewhere : undefined,
    aheadWithStaleGossip,
  })
}
