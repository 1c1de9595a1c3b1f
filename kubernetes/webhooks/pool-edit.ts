import { isDeepStrictEqual } from "node:util"
import { isBuggyAddress } from "../../config/buggy-address.ts"
import type { IPAddressPoolSpec, ParsedResource, ServiceKey } from "../../config/objects.ts"
import { collectReservations, parsePools } from "../../config/pools.ts"
import { reservationsAnnotation, splitReservations } from "../../config/reservations.ts"
import { getIpFamily, type Ip, ipToNumber } from "../../protocols/ip.ts"

type PoolResource = ParsedResource<IPAddressPoolSpec>

/** A LoadBalancer Service with the addresses in its status. */
export interface AddressHolder {
  readonly key: ServiceKey
  readonly addresses: readonly Ip[]
}

/** A write of an IPAddressPool. `before` is absent for a creation, and `after` for a deletion. */
export interface PoolEdit {
  readonly before: PoolResource | undefined
  readonly after: PoolResource | undefined
}

/** The API server cuts a warning at 256 characters once all together have 4,096. */
const maxListed = 10

const readEntries = (pool: PoolResource | undefined) =>
  splitReservations(pool?.annotations?.[reservationsAnnotation] ?? "")

/** Returns true if the edit could change the address of a Service, so that `warnOfEdit` needs the Services. */
export function affectsServices({ before, after }: PoolEdit): boolean {
  if (!isDeepStrictEqual(readEntries(before), readEntries(after))) return true
  if (before === undefined) return false
  const remaining = new Set(after?.spec.addresses)
  const startsAvoiding = after?.spec.avoidBuggyIPs === true && before.spec.avoidBuggyIPs !== true
  return startsAvoiding || before.spec.addresses.some((range) => !remaining.has(range))
}

/**
 * Checks the reservations of a pool that is written. An entry that the edit adds is refused if it would have no effect, or take that
 * of another. One that was stored already only gets a warning, so that it never blocks a repair.
 */
export function checkReservations(
  { before, after }: PoolEdit & { readonly after: PoolResource },
  others: readonly PoolResource[],
): { readonly errors: readonly string[]; readonly warnings: readonly string[] } {
  const stored = Map.groupBy(readEntries(before), (entry) => entry)
  const { old = [], added = [] } = Object.groupBy(readEntries(after), (entry) =>
    stored.get(entry)?.pop() ? "old" : "added",
  )
  const listSkipped = (entries: readonly string[]) =>
    collectReservations([...others, { ...after, annotations: { [reservationsAnnotation]: entries.join() } }])
      .skipped.filter(({ pool }) => pool === after.name)
      .map(({ text }) => text)
  const warnings = listSkipped(old)
  return {
    errors: listSkipped([...old, ...added]).slice(warnings.length),
    warnings: warnings.slice(0, maxListed).map((text) => `${text}, and is skipped`),
  }
}

/** Names the Services whose addresses an edit takes from the pool, and those that a new reservation moves or concerns. */
export function warnOfEdit({ before, after }: PoolEdit, services: readonly AddressHolder[]): readonly string[] {
  const [old, next] = [before, after].map((pool) => pool && parsePools([pool], [], []).get(pool.name))
  const contains = (pool: typeof old, address: Ip) => {
    const [number, family] = [ipToNumber(address), getIpFamily(address)]
    if (pool === undefined || (pool.avoidBuggyIPs && isBuggyAddress(number, family))) return false
    return pool.entries.some((range) => range.family === family && range.first <= number && number <= range.last)
  }

  const lost = services.flatMap(({ key, addresses }) => {
    const taken = addresses.filter((address) => contains(old, address) && !contains(next, address))
    return taken.length === 0
      ? []
      : `Service ${key} uses ${taken.join(" and ")}, which this takes from pool ${old?.name}`
  })
  const isVolatile = [old, next].some((pool) => pool?.hasSource || pool?.networks)
  const outlook = isVolatile
    ? "These Services move at once"
    : "These Services lose their addresses in 20 seconds, unless a pool has them again. Undo this within an hour to get them back"

  const added = new Map([...(next?.reservations ?? [])].filter(([ip, key]) => old?.reservations?.get(ip) !== key))
  const byOwner = new Map([...added].map(([address, key]) => [`${key} ${getIpFamily(address)}`, address]))
  const reserved = services.flatMap(({ key, addresses }) =>
    addresses.flatMap((address) => {
      const [owner = key, own = address] = [added.get(address), byOwner.get(`${key} ${getIpFamily(address)}`)]
      if (own !== address)
        return `Service ${key} moves from ${address} to its reserved address ${own}, unless it requests another`
      return owner === key ? [] : `Service ${key} keeps ${address}, although it is now reserved for ${owner}`
    }),
  )
  return [...shorten(lost), ...(lost.length > 0 ? [outlook] : []), ...shorten(reserved)]
}

const shorten = (lines: readonly string[]): readonly string[] =>
  lines.length > maxListed ? [...lines.slice(0, maxListed), `… and ${lines.length - maxListed} more`] : lines
