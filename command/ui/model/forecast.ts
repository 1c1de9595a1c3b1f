import type { SourcedHistoryEntry } from "../../../actors/history/merge.ts"
import { parseAddressRange } from "../../../config/pools.ts"
import { parseIp } from "../../../protocols/ip.ts"
import { prefixContains } from "../../../protocols/prefix.ts"
import type { PoolModel, RangeModel } from "./view-model.ts"

/** The minimum time span of event history that is needed to forecast when a pool will be full. */
const minHistoryMs = 86_400_000

/**
 * Estimates the milliseconds until one address family of the pool is exhausted. Returns undefined if usage is not
 * growing or the history is too short.
 */
export function estimatePoolExhaustionMs(
  { ranges }: Pick<PoolModel, "ranges">,
  entries: readonly SourcedHistoryEntry[],
  nowMs: number,
): number | undefined {
  const pastMs = nowMs - (entries[0]?.atMs ?? nowMs)
  if (pastMs < minHistoryMs) return undefined
  const times = [...Map.groupBy(ranges, ({ first }) => first.includes(":")).values()].flatMap((family) => {
    const growth = family.reduce((sum, range) => sum + countGrowth(range, entries), 0)
    const free = family.reduce((sum, { size, taken }) => sum + size - taken.length, 0)
    return growth > 0 && free > 0 ? [(free * pastMs) / growth] : []
  })
  return times.length === 0 ? undefined : Math.min(...times)
}

/** Returns how many more addresses of the range were assigned than released in the given event history. */
function countGrowth({ text }: RangeModel, entries: readonly SourcedHistoryEntry[]): number {
  const blocks = parseAddressRange(text)
  if (!blocks.ok) return 0
  let growth = 0
  for (const entry of entries) {
    if (entry.type !== "address-assigned" && entry.type !== "address-released") continue
    for (const ip of entry.ips.flatMap((address) => parseIp(address) ?? []))
      if (blocks.value.some((block) => prefixContains(block, ip))) growth += entry.type === "address-assigned" ? 1 : -1
  }
  return growth
}
