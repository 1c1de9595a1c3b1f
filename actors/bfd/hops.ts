import { parseIp } from "../../protocols/ip.ts"
import { prefixAround, prefixContains } from "../../protocols/prefix.ts"
import type { NetworkInterface } from "../../supervision/environment.ts"
import type { DesiredBfdSession } from "./messages.ts"

/**
 * Decides between one hop (RFC 5881) and several (RFC 5883) where either is allowed. It is one hop if the peer is
 * within the prefix of an address of this node. The peer comes to the same result, as FRR does for internal peers.
 * Undefined: the interfaces are not known.
 */
export function withHops(
  desired: DesiredBfdSession,
  links: readonly Pick<NetworkInterface, "addresses">[] | undefined,
): DesiredBfdSession {
  if (desired.multihopOffLink !== true || links === undefined) return desired
  const multihop = desired.interface === undefined && !hasPeer(links, desired.peer)
  return multihop === desired.multihop ? desired : { ...desired, multihop }
}

function hasPeer(links: readonly Pick<NetworkInterface, "addresses">[], peer: string): boolean {
  const ip = parseIp(peer)
  if (ip === undefined) return true
  return links.some(({ addresses }) =>
    addresses.some(({ address, prefixLength }) => {
      const own = parseIp(address)
      return own !== undefined && prefixContains(prefixAround(own, prefixLength), ip)
    }),
  )
}
