import type { SourcedEntry } from "../../actors/history/merge.ts"
import { blocksOf } from "../../config/pools.ts"
import { parseIp } from "../../protocols/ip.ts"
import { prefixContains } from "../../protocols/prefix.ts"
import type { PoolModel, RangeModel } from "./view-model.ts"

/** A shorter past says little about the future. */
const shortestPastMs = 86_400_000

/**
 * In how many milliseconds one address family of the pool is exhausted, if Services come and go as they did in what is told. Undefined: it does
 * not fill up, or too little is known.
 */
export function fullInMs(
  { ranges }: Pick<PoolModel, "ranges">,
  told: readonly SourcedEntry[],
  nowMs: number,
): number | undefined {
  const pastMs = nowMs - (told[0]?.atMs ?? nowMs)
  if (pastMs < shortestPastMs) return undefined
  const times = [...Map.groupBy(ranges, ({ first }) => first.includes(":")).values()].flatMap((family) => {
    const growth = family.reduce((sum, range) => sum + growthOf(range, told), 0)
    const free = family.reduce((sum, { size, taken }) => sum + size - taken.length, 0)
    return growth > 0 && free > 0 ? [(free * pastMs) / growth] : []
  })
  return times.length === 0 ? undefined : Math.min(...times)
}

/** How many more addresses are taken than at the beginning. */
function growthOf({ text }: RangeModel, told: readonly SourcedEntry[]): number {
  const blocks = blocksOf(text)
  if (!blocks.ok) return 0
  let growth = 0
  for (const entry of told) {
    if (entry.what !== "address-given" && entry.what !== "address-freed") continue
    for (const ip of entry.ips.flatMap((one) => parseIp(one) ?? []))
      if (blocks.value.some((block) => prefixContains(block, ip))) growth += entry.what === "address-given" ? 1 : -1
  }
  return growth
}
