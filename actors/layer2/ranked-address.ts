import type { NetworkInterface } from "../../common/host-network.ts"
import type { LocalNodeRankInLayer2Election } from "../../cluster/liveness/state.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import { includesInterface } from "./answers.ts"
import type { IpInArpNdpResponderTable, Layer2FailureDetectionConfig } from "./messages.ts"

/**
 * Returns what failure detection needs to know about an address: this node's election role and the higher-ranked nodes.
 * Returns undefined if the address is not monitored on `link`, for example because it is announced only on other interfaces.
 */
export function getLocalNodeRankInLayer2Election(
  { link, arp, ndp }: { readonly link: NetworkInterface; readonly arp: boolean; readonly ndp: boolean },
  failureDetection: Layer2FailureDetectionConfig,
  ip: Ip,
  address: IpInArpNdpResponderTable | undefined,
): LocalNodeRankInLayer2Election | undefined {
  if (address === undefined || !includesInterface(address.interfaces, link.name)) return undefined
  if (!(getIpFamily(ip) === "ipv4" ? arp : ndp)) return undefined
  const { role, ahead = [], aheadWithStaleGossip, interfacesOf } = address
  // An elected node monitors its address only for conflicts. Without gossip, it cannot distinguish speakers from other hosts.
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
