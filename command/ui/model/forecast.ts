import type { SourcedHistoryEntry } from "../../../actors/history/merge.ts"
import { parseAddressRange } from "../../../config/pools.ts"
import { type Ip, parseIp } from "../../../protocols/ip.ts"
import { prefixContains } from "../../../protocols/prefix.ts"
import type { PoolModel, ViewModel } from "./view-model.ts"

const dayMs = 86_400_000
/** The minimum time span of event history that is needed to forecast when a pool will be full. */
const minHistoryMs = dayMs
/** A few days of history say nothing about a later time. */
const maxForecastMs = 1_000 * dayMs

/** Estimates the milliseconds until one address family is exhausted, for each pool that will be full in the foreseeable future. */
export function estimateExhaustionMs(
  { pools, services, atMs }: Pick<ViewModel, "pools" | "services" | "atMs">,
  entries: readonly SourcedHistoryEntry[],
): Readonly<Record<string, number>> {
  const pastMs = atMs - (entries[0]?.atMs ?? atMs)
  if (pastMs < minHistoryMs) return {}
  const owners = findEarlierOwners(services, entries)
  const estimates = pools.map((pool) => {
    const times = pool.usage.flatMap(({ family, free }) => {
      const growth = countGrowth(pool, family, owners)
      return growth > 0 && free > 0 ? (free * pastMs) / growth : []
    })
    return [pool.name, Math.min(...times)] as const
  })
  return Object.fromEntries(estimates.filter(([, ms]) => ms < maxForecastMs))
}

type Owners = ReadonlyMap<Ip, ReadonlySet<string>>

/** Returns who had each address when the history begins. It leaves out the addresses that nobody has got or released since. */
function findEarlierOwners(services: ViewModel["services"], entries: readonly SourcedHistoryEntry[]): Owners {
  const pairs = services.flatMap(({ key, addresses }) => addresses.map((ip) => ({ key, ip })))
  const present = Map.groupBy(pairs, ({ ip }) => ip)
  const owners = new Map<Ip, Set<string>>()
  for (const entry of entries.toReversed()) {
    if (entry.type !== "address-assigned" && entry.type !== "address-released") continue
    for (const ip of entry.ips.flatMap((text) => parseIp(text) ?? [])) {
      const keys = owners.get(ip) ?? new Set(present.get(ip)?.map(({ key }) => key))
      if (entry.type === "address-assigned") keys.delete(entry.service)
      else keys.add(entry.service)
      owners.set(ip, keys)
    }
  }
  return owners
}

/** Returns how many more addresses are in use than when the history begins. */
function countGrowth({ ranges }: PoolModel, family: "IPv4" | "IPv6", owners: Owners): number {
  const own = ranges.filter(({ first }) => first.includes(":") === (family === "IPv6"))
  const taken = new Set(own.flatMap((range) => range.taken.map(({ ip }) => ip)))
  const blocks = own.map(({ text }) => parseAddressRange(text)).flatMap((parsed) => (parsed.ok ? parsed.value : []))
  let growth = 0
  for (const [ip, keys] of owners)
    if (blocks.some((block) => prefixContains(block, ip))) growth += Number(taken.has(ip)) - Number(keys.size > 0)
  return growth
}
