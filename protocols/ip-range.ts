import { getIpFamily, type Ip, ipFromNumber, ipToNumber } from "./ip.ts"
import { getAddressBits, type Prefix, toEnclosingPrefix } from "./prefix.ts"

/**
 * Returns the fewest CIDR blocks that cover `start` to `end` inclusive, in ascending order. Returns undefined if the
 * range is reversed or mixes families.
 */
export function rangeToPrefixes(start: Ip, end: Ip): Prefix[] | undefined {
  const family = getIpFamily(start)
  if (getIpFamily(end) !== family) return undefined
  const last = ipToNumber(end)
  let next = ipToNumber(start)
  if (next > last) return undefined
  const bits = getAddressBits(family)
  const blocks: Prefix[] = []
  while (next <= last) {
    let hostBits = 0n
    // Find the largest CIDR block that starts at `next` and ends within the range.
    while (hostBits < BigInt(bits) && ((next >> hostBits) & 1n) === 0n && next + (2n << hostBits) - 1n <= last)
      hostBits++
    blocks.push(toEnclosingPrefix(ipFromNumber(next, family), bits - Number(hostBits)))
    next += 1n << hostBits
  }
  return blocks
}

/** Returns the first and last address of a prefix as integers. */
export function getPrefixBounds(prefix: Prefix): { readonly first: bigint; readonly last: bigint } {
  const first = ipToNumber(prefix.address)
  return { first, last: first + (1n << BigInt(getAddressBits(prefix.family) - prefix.length)) - 1n }
}
