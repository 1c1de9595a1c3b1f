import type { Pool } from "../../config/snapshot.ts"
import { type Ip, type IpFamily, ipFromNumber, ipToNumber, getIpFamily } from "../../protocols/ip.ts"
import type { AddressRange } from "../../protocols/ip-range.ts"
import { isBuggyAddress, listAssignableRanges } from "./capacity.ts"

/** How many free addresses are asked about in each of the two places where the controller may go on. */
export const lookAhead = 8

/**
 * Returns the addresses of one family that a pool will probably assign next, and those among them that other hosts are known to
 * have. These are the lowest free ones, and those behind the last in use, because a speaker cannot see which are retained.
 */
export function listNextFree(
  pool: Pool,
  family: IpFamily,
  used: ReadonlySet<Ip>,
  taken: Pick<ReadonlySet<Ip>, "has">,
): readonly Ip[] {
  const ranges = listAssignableRanges(pool).filter((range) => range.family === family)
  const pick = (from: readonly AddressRange[]) => {
    const picked: Ip[] = []
    let left = lookAhead
    for (const { first, last } of from)
      for (let number = first; number <= last && left > 0; number++) {
        const address = ipFromNumber(number, family)
        if (used.has(address) || pool.reservations?.has(address)) continue
        if (pool.avoidBuggyIPs && isBuggyAddress(number, family)) continue
        picked.push(address)
        if (!taken.has(address)) left--
      }
    return picked
  }

  const numbers = [...used].filter((address) => getIpFamily(address) === family).map(ipToNumber)
  const findHighest = ({ first, last }: AddressRange) =>
    numbers.reduce((highest, number) => (number > highest && number <= last ? number : highest), first - 1n)
  const index = ranges.findLastIndex((range) => findHighest(range) >= range.first)
  const behind = ranges.slice(Math.max(0, index)).map((range) => ({ ...range, first: findHighest(range) + 1n }))
  return [...new Set([...pick(ranges), ...pick(behind)])]
}
