import { type IpFamily, ipFromNumber, ipToNumber } from "./ip.ts"
import { getAddressBits, type Prefix } from "./prefix.ts"

/** The addresses from `first` to `last` inclusive, as integers. */
export interface AddressRange {
  readonly family: IpFamily
  readonly first: bigint
  readonly last: bigint
}

/** Returns the fewest CIDR blocks that cover a range, in ascending order. An IPv6 range has up to 254. */
export function listPrefixes({ family, first, last }: AddressRange): Prefix[] {
  const blocks: Prefix[] = []
  for (let next = first; next <= last;) {
    // The largest block is limited by the alignment of its start, and by the rest of the range.
    const hostBits = Math.min(next === 0n ? Infinity : log2(next & -next), log2(last - next + 1n))
    const address = ipFromNumber(next, family)
    const length = getAddressBits(family) - hostBits
    blocks.push({ address, length, family, text: `${address}/${length}` })
    next += 1n << BigInt(hostBits)
  }
  return blocks
}

const log2 = (number: bigint): number => number.toString(2).length - 1

/**
 * Returns the length of the largest CIDR block within a range. A block starts at a multiple of its size. So the ten addresses
 * from .8 to .17 hold a block of eight (.8/29), but those from .1 to .10 hold only a block of four (.4/30).
 */
export function getShortestLength({ family, first, last }: AddressRange): number {
  const hostBits = log2(last - first + 1n)
  const size = 1n << BigInt(hostBits)
  const alignedStart = ((first + size - 1n) / size) * size
  const isFitting = alignedStart + size - 1n <= last
  // A block of half the size fits wherever the range starts.
  return getAddressBits(family) - (isFitting ? hostBits : hostBits - 1)
}

/** Returns the first and last address of a prefix as integers. */
export function getPrefixBounds(prefix: Prefix): { readonly first: bigint; readonly last: bigint } {
  const first = ipToNumber(prefix.address)
  return { first, last: first + (1n << BigInt(getAddressBits(prefix.family) - prefix.length)) - 1n }
}
