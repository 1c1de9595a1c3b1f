import { memoize } from "../../common/collections.ts"
import type { Pool } from "../../config/snapshot.ts"
import { type AddressRange, getPrefixBounds } from "../../protocols/ip-range.ts"
import type { IpFamily } from "../../protocols/ip.ts"

const int64Max = (1n << 63n) - 1n

export { isBuggyAddress } from "../../config/buggy-address.ts"

/** Returns the ranges that remain of the pool's CIDR blocks after removing the excluded addresses, in declaration order. */
export function listAssignableRanges({
  blocks,
  excluded = [],
}: Pick<Pool, "blocks" | "excluded">): readonly AddressRange[] {
  let ranges: AddressRange[] = blocks.map((block) => ({ family: block.family, ...getPrefixBounds(block) }))
  for (const prefix of excluded) {
    const gap = getPrefixBounds(prefix)
    ranges = ranges.flatMap((range) => {
      if (range.family !== prefix.family || gap.last < range.first || gap.first > range.last) return range
      const below = { ...range, last: gap.first - 1n }
      const above = { ...range, first: gap.last + 1n }
      return [below, above].filter(({ first, last }) => first <= last)
    })
  }
  return ranges
}

/** Counts the assignable addresses by family. The count is capped at the int64 maximum, as in IPAddressPool's status. */
export function countPoolCapacity(pool: Pick<Pool, "blocks" | "excluded" | "avoidBuggyIPs">): Record<IpFamily, bigint> {
  const sum = { ipv4: 0n, ipv6: 0n }
  for (const { family, first, last } of listAssignableRanges(pool)) {
    sum[family] += last - first + 1n
    if (pool.avoidBuggyIPs && family === "ipv4") sum.ipv4 -= countBuggyBelow(last + 1n) - countBuggyBelow(first)
  }
  return { ipv4: sum.ipv4, ipv6: sum.ipv6 > int64Max ? int64Max : sum.ipv6 }
}

const countBuggyBelow = (number: bigint): bigint => (number + 255n) / 256n + number / 256n

/** A setting of a pool that takes addresses out of its ranges. */
export type PoolFilter = "avoidBuggyIPs" | "exclude"

/** Returns the settings that take addresses from each family of the pool. */
export const listFilters = memoize((pool: Pool): Record<IpFamily, readonly PoolFilter[]> => {
  const { blocks, avoidBuggyIPs } = pool
  const [left, unexcluded] = [countPoolCapacity(pool), countPoolCapacity({ blocks, avoidBuggyIPs })]
  const isAvoiding = countPoolCapacity({ ...pool, avoidBuggyIPs: false }).ipv4 > left.ipv4
  const listExclusion = (family: IpFamily) => (unexcluded[family] > left[family] ? (["exclude"] as const) : [])
  return {
    ipv4: [...(isAvoiding ? (["avoidBuggyIPs"] as const) : []), ...listExclusion("ipv4")],
    ipv6: listExclusion("ipv6"),
  }
})
