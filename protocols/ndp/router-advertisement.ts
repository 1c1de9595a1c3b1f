import { ndpMessageTypes } from "./iana.ts"

/** Encodes the Router Advertisement through which an unnumbered BGP peer discovers this node (RFC 4861 §4.2). */
export function encodeRouterAdvertisement(): Uint8Array {
  // Leave this node's MAC out of the Router Advertisement.
  // The peer must then ask for the MAC, which reveals the peer's link-local address.
  const message = new Uint8Array(16)
  message[0] = ndpMessageTypes.routerAdvertisement
  // The router lifetime stays 0, so that no host uses this node as a default router (RFC 4861 §6.2.3).
  // The kernel fills in the checksum (RFC 3542 §3.1).
  return message
}
