import { ndpMessageTypes } from "./iana.ts"

/**
 * Encodes a Router Advertisement with lifetime 0, so that no host uses this node as a default router (RFC 4861 §4.2, §6.2.3).
 * This node's MAC is left out on purpose: the router must then ask for it, and its request reveals the router's address.
 * The kernel fills in the checksum (RFC 3542 §3.1).
 */
export function encodeRouterAdvertisement(): Uint8Array {
  const message = new Uint8Array(16)
  message[0] = ndpMessageTypes.routerAdvertisement
  return message
}
