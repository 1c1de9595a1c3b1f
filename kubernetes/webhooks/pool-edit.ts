import { isDeepStrictEqual } from "node:util"
import { isBuggyAddress } from "../../config/buggy-address.ts"
import { describeEndedEntries } from "../../config/ended-entries.ts"
import type { IPAddressPoolSpec, ParsedResource, ServiceKey } from "../../config/objects.ts"
import { collectReservations, parsePools } from "../../config/pools.ts"
import { reservationsAnnotation, splitReservations } from "../../config/reservations.ts"
import { getIpFamily, type Ip, ipToNumber } from "../../protocols/ip.ts"
import { prefixContains } from "../../protocols/prefix.ts"

type PoolResource = ParsedResource<IPAddressPoolSpec>

/** A LoadBalancer Service with the addresses in its status. */
export interface AddressHolder {
  readonly key: ServiceKey
  readonly addresses: readonly Ip[]
  /** The addresses that the Service has lost with their range, and returns to. */
  readonly displaced?: readonly Ip[]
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

const parseEdit = ({ before, after }: PoolEdit) =>
  [before, after].map((pool) => pool && parsePools([pool], [], []).get(pool.name))

/** Names the reservations and exclusions that an edit ends. */
export function warnOfEnded(edit: PoolEdit): readonly string[] {
  const [old, next] = parseEdit(edit)
  return shorten(describeEndedEntries(old ? [old] : [], next ? [next] : []))
}

/** Names the Services whose addresses an edit takes from the pool, and those that a new reservation moves or concerns. */
export function warnOfEdit(edit: PoolEdit, all: readonly AddressHolder[]): readonly string[] {
  const [old, next] = parseEdit(edit)
  const contains = (pool: typeof old, address: Ip) => {
    const [number, family] = [ipToNumber(address), getIpFamily(address)]
    if (pool === undefined || (pool.avoidBuggyIPs && isBuggyAddress(number, family))) return false
    return pool.entries.some((range) => range.family === family && range.first <= number && number <= range.last)
  }

  // The undo of a slip takes the addresses that the slip has given, and needs no warning.
  const isBack = (ip: Ip) => contains(next, ip) && !next?.excluded?.some((prefix) => prefixContains(prefix, ip))
  const services = all.filter(({ displaced }) => !displaced?.every(isBack))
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

  const added = [...(next?.reservations ?? [])].flatMap(([ip, keys]) =>
    keys.filter((key) => !old?.reservations?.get(ip)?.includes(key)).map((key) => [ip, key] as const),
  )
  const byAddress = new Map(added)
  const byOwner = new Map(added.map(([address, key]) => [`${key} ${getIpFamily(address)}`, address]))
  const reserved = services.flatMap(({ key, addresses }) =>
    addresses.flatMap((address) => {
      const own = byOwner.get(`${key} ${getIpFamily(address)}`) ?? address
      if (own !== address)
        return `Service ${key} moves from ${address} to its reserved address ${own}, unless it requests another`
      return byAddress.has(address) && !next?.reservations?.get(address)?.includes(key)
        ? `Service ${key} keeps ${address}, although it is now reserved for ${byAddress.get(address)}`
        : []
    }),
  )
  return [...shorten(lost), ...(lost.length > 0 ? [outlook] : []), ...shorten(reserved)]
}

const shorten = (lines: readonly string[]): readonly string[] =>
  lines.length > maxListed ? [...lines.slice(0, maxListed), `… and ${lines.length - maxListed} more`] : lines
