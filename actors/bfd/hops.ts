import type { NetworkInterface } from "../../common/host-network.ts"
import { parseIp } from "../../protocols/ip.ts"
import { isInSubnet } from "../../protocols/prefix.ts"
import type { DesiredBfdSession } from "./messages.ts"

type Link = Pick<NetworkInterface, "name" | "index" | "masterIndex" | "addresses">

/**
 * Selects single-hop BFD (RFC 5881) for a directly connected peer, and multihop BFD (RFC 5883) for any other. FRR does
 * the same for iBGP. Applies only if `multihopOffLink` is set and the interfaces (`links`) are known.
 */
export function selectHopMode(desired: DesiredBfdSession, links: readonly Link[] | undefined): DesiredBfdSession {
  if (desired.multihopOffLink !== true || links === undefined) return desired
  const names = new Map<number | undefined, string>(links.map(({ index, name }) => [index, name]))
  // A BFD peer counts as directly connected only through an interface in the session's VRF.
  const inVrf = links.filter(({ masterIndex }) => names.get(masterIndex) === desired.vrf)
  const multihop = desired.interface === undefined && !isOnLink(inVrf, desired.peer)
  return multihop === desired.multihop ? desired : { ...desired, multihop }
}

function isOnLink(links: readonly Link[], peer: string): boolean {
  const ip = parseIp(peer)
  if (ip === undefined) return true
  return links.some(({ addresses }) => addresses.some((own) => isInSubnet(ip, own)))
}
