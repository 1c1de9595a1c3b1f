import type { RankedAddress } from "../../cluster/liveness/state.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import type { NetworkInterface } from "../../supervision/environment.ts"
import { includesInterface } from "./answers.ts"
import type { Layer2Address, LivenessConfig } from "./messages.ts"

/**
 * Converts an entry of the address table for the failure detection of one interface. Returns undefined if that ignores
 * the address.
 */
export function toRankedAddress(
  { link, arp, ndp }: { readonly link: NetworkInterface; readonly arp: boolean; readonly ndp: boolean },
  livenessConfig: LivenessConfig,
  ip: Ip,
  address: Layer2Address | undefined,
): RankedAddress | undefined {
  if (address === undefined || !includesInterface(address.interfaces, link.name)) return undefined
  if (!(getIpFamily(ip) === "ipv4" ? arp : ndp)) return undefined
  const { role, ahead = [], aheadWithStaleGossip, interfacesOf } = address
  // Without gossip, this node cannot tell a conflict from another speaker.
  if (role === "own" && livenessConfig.gossip === undefined) return undefined
  const elsewhere = ahead.filter((name) => interfacesOf?.[name]?.includes(link.name) === false)
  return omitUndefined({
    ip,
    role,
    ahead,
    elsewhere: elsewhere.length > 0 ? elsewhere : undefined,
    aheadWithStaleGossip,
  })
}
