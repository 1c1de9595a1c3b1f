import { ndpMessageTypes } from "./iana.ts"

/**
 * Encodes the Router Advertisement through which an unnumbered BGP peer discovers this node (RFC 4861 §4.2).
 * Its lifetime is 0, so that no host uses this node as a default router (RFC 4861 §6.2.3).
 *
 * The message omits this node's MAC, so the peer must send a Neighbor Solicitation before it can connect. From that
 * solicitation, this node learns the peer's link-local address.
 * The kernel fills in the checksum (RFC 3542 §3.1).
 */
export function encodeRouterAdvertisement(): Uint8Array {
  const message = new Uint8Array(16)
  message[0] = ndpMessageTypes.routerAdvertisement
  return message
}
