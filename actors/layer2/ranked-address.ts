import type { NetworkInterface } from "../../common/host-network.ts"
import type { RankedAddress } from "../../cluster/liveness/state.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import { includesInterface } from "./answers.ts"
import type { Layer2Address, LivenessConfig } from "./messages.ts"

/**
 * Returns this node's rank in the layer 2 election for an address. Returns undefined if the address is not monitored on
 * `link`.
 */
export function toRankedAddress(
  { link, arp, ndp }: { readonly link: NetworkInterface; readonly arp: boolean; readonly ndp: boolean },
  failureDetection: LivenessConfig,
  ip: Ip,
  address: Layer2Address | undefined,
): RankedAddress | undefined {
  if (address === undefined || !includesInterface(address.interfaces, link.name)) return undefined
  if (!(getIpFamily(ip) === "ipv4" ? arp : ndp)) return undefined
  const { role, ahead = [], interfacesOf } = address
  // If gossip is off, skip address conflict detection.
  // Without the gossip member list, other speakers look like unrelated hosts.
  if (role === "own" && failureDetection.gossip === undefined) return undefined
  const elsewhere = ahead.filter((name) => interfacesOf?.[name]?.includes(link.name) === false)
  return omitUndefined({
    ip,
    role,
    ahead,
    elsewhere: elsewhere.length > 0 ? elsewhere : undefined,
    interfaces: address.interfaces === "all" ? undefined : address.interfaces,
  })
}
