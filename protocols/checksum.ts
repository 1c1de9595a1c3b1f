/**
 * Computes the Internet checksum (RFC 1071). Every part must have an even length. `start` is the sum of further
 * pseudo-header fields.
 */
export function computeInternetChecksum(start: number, ...parts: readonly Uint8Array[]): number {
  let sum = start
  for (const part of parts) {
    for (let i = 0; i < part.length; i += 2) sum += ((part[i] ?? 0) << 8) | (part[i + 1] ?? 0)
  }
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16)
  return ~sum & 0xffff
}
