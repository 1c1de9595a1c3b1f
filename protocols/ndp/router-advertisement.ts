import { ndpMessageTypes } from "./iana.ts"

/**
 * Encodes a 16-byte Router Advertisement with lifetime 0, so that no host uses this node as a default router (RFC 4861
 * §4.2, §6.2.3). The link-layer address is omitted, so the router must solicit it and thereby reveals its own. The
 * kernel fills in the checksum (RFC 3542 §3.1).
 */
export function encodeRouterAdvertisement(): Uint8Array {
  const message = new Uint8Array(16)
  message[0] = ndpMessageTypes.routerAdvertisement
  return message
}
