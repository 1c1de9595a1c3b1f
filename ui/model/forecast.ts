import type { Told } from "../../actors/history/merge.ts"
import { blocksOf } from "../../config/pools.ts"
import { parseIp } from "../../protocols/ip.ts"
import { prefixContains } from "../../protocols/prefix.ts"
import type { SeenPool, SeenRange } from "./picture.ts"

/** A shorter past says little about the future. */
const shortestPastMs = 86_400_000

/**
 * In how many milliseconds a range of the pool is full, if Services come and go as they did in what is told. Undefined: it does
 * not fill up, or too little is known.
 */
export function fullInMs({ ranges }: SeenPool, told: readonly Told[], nowMs: number): number | undefined {
  const pastMs = nowMs - (told[0]?.atMs ?? nowMs)
  if (pastMs < shortestPastMs) return undefined
  const times = ranges.flatMap((range) => {
    const more = growthOf(range, told)
    return more > 0 ? [((range.size - range.taken.length) * pastMs) / more] : []
  })
  return times.length === 0 ? undefined : Math.min(...times)
}

/** How many more addresses are taken than at the beginning. */
function growthOf({ text }: SeenRange, told: readonly Told[]): number {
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
