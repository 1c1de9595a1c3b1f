import { computeInternetChecksum } from "../checksum.ts"
import { icmpv6NextHeader } from "./iana.ts"

/**
 * Computes the ICMPv6 checksum with the pseudo-header (RFC 4443 §2.3). Returns 0 for a message that already has a valid
 * checksum.
 */
export const computeIcmpv6Checksum = (source: Uint8Array, destination: Uint8Array, message: Uint8Array): number =>
  computeInternetChecksum(message.length + icmpv6NextHeader, source, destination, message)
