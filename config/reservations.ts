import { apiGroup } from "../common/api-group.ts"
import { quoteText } from "../common/plain-text.ts"
import type { AddressRange } from "../protocols/ip-range.ts"
import { getIpFamily, type Ip, ipToNumber, parseIp } from "../protocols/ip.ts"
import { isServiceKey } from "./address-records.ts"
import { isBuggyAddress } from "./buggy-address.ts"
import type { ServiceKey } from "./objects.ts"

export const reservationsAnnotation = `${apiGroup}/reservations`

/** Each entry is looked for in all ranges of its pool. */
const maxEntries = 5_000
/** Each decision about an address looks at all Services that it is reserved for. */
const maxSharers = 100

/** The parts of a pool that its reservations depend on. `text` is the annotation's value. */
interface ReservingPool {
  readonly name: string
  readonly text: string
  readonly entries: readonly AddressRange[]
  readonly avoidBuggyIPs: boolean
}

/** An entry that has no effect. `text` is a sentence that names it and the cause. */
interface SkippedReservation {
  readonly pool: string
  readonly text: string
}

/** The Services that each address of a pool is reserved for. Several must share it. */
export type PoolReservations = ReadonlyMap<Ip, readonly ServiceKey[]>

export interface Reservations {
  /** Only the pools that have any. */
  readonly byPool: ReadonlyMap<string, PoolReservations>
  readonly skipped: readonly SkippedReservation[]
}

export const splitReservations = (text: string): readonly string[] =>
  text.split(/[,\n]/).flatMap((entry) => entry.trim() || [])

/** Reads the reservations of all pools. Of two entries for one family of a Service, the first holds. */
export function readReservations(pools: readonly ReservingPool[]): Reservations {
  const byPool = new Map<string, Map<Ip, ServiceKey[]>>()
  const skipped: SkippedReservation[] = []
  const reserved = new Map<string, Ip>()
  for (const pool of pools) {
    const owners = new Map<Ip, ServiceKey[]>()
    const skip = (entry: string, cause: string) =>
      skipped.push({
        pool: pool.name,
        text: `the entry ${quoteText(entry)} of ${reservationsAnnotation} in pool ${pool.name} ${cause}`,
      })
    const entries = splitReservations(pool.text)
    for (const entry of entries.slice(0, maxEntries)) {
      const [key = "", text = "", ...rest] = entry.split("=").map((part) => part.trim())
      const address = parseIp(text)
      if (address === undefined || !isServiceKey(key) || rest.length > 0) {
        skip(entry, "is not of the form NAMESPACE/NAME=ADDRESS")
        continue
      }
      const sharers = owners.get(address) ?? []
      const slot = `${key} ${getIpFamily(address)}`
      const cause =
        checkRange(pool, address) ??
        (sharers.length === maxSharers
          ? `repeats an address that is reserved for ${maxSharers} Services`
          : undefined) ??
        (reserved.has(slot) ? `repeats a Service for which ${reserved.get(slot)} is reserved` : undefined)
      if (cause !== undefined) skip(entry, cause)
      else {
        owners.set(address, [...sharers, key])
        reserved.set(slot, address)
      }
    }
    const beyond = entries[maxEntries]
    if (beyond !== undefined) skip(beyond, `and all after it exceed the limit of ${maxEntries} entries`)
    if (owners.size > 0) byPool.set(pool.name, owners)
  }
  return { byPool, skipped }
}

function checkRange({ entries, avoidBuggyIPs }: ReservingPool, address: Ip): string | undefined {
  const [number, family] = [ipToNumber(address), getIpFamily(address)]
  if (!entries.some((range) => range.family === family && range.first <= number && number <= range.last))
    return "is outside the pool"
  return avoidBuggyIPs && isBuggyAddress(number, family) ? "has an address that avoidBuggyIPs skips" : undefined
}
