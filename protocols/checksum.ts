/**
 * Computes the Internet checksum (RFC 1071) of `parts`, each of which must have an even length. `initialSum` is
 * used for numeric pseudo-header fields such as the protocol and the length.
 */
export function computeInternetChecksum(initialSum: number, ...parts: readonly Uint8Array[]): number {
  let sum = initialSum
  for (const part of parts) {
    for (let i = 0; i < part.length; i += 2) sum += ((part[i] ?? 0) << 8) | (part[i + 1] ?? 0)
  }
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16)
  return ~sum & 0xffff
}
