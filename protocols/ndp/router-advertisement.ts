import { ndpMessageTypes } from "./iana.ts"

/**
 * Encodes a 16-byte Router Advertisement with lifetime 0, so that no host uses this node as a default router (RFC 4861 §4.2,
 * §6.2.3). It omits this node's MAC, so the router must send a Neighbor Solicitation, which reveals the router's address. The
 * kernel fills in the checksum (RFC 3542 §3.1).
 */
export function encodeRouterAdvertisement(): Uint8Array {
  const message = new Uint8Array(16)
  message[0] = ndpMessageTypes.routerAdvertisement
  return message
}
