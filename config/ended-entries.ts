import { prefixContains } from "../protocols/prefix.ts"
import type { Pool } from "./snapshot.ts"

type Entries = Pick<Pool, "name" | "reservations" | "excluded">

/** Describes each reservation and exclusion of the pools `before` that none of the pools `after` has. */
export function describeEndedEntries(before: readonly Entries[], after: readonly Entries[]): readonly string[] {
  const reserved = new Map(after.flatMap(({ reservations = [] }) => [...reservations]))
  const excluded = after.flatMap((pool) => pool.excluded ?? [])
  const unchanged = new Set(excluded.map(({ text }) => text))
  return before.flatMap((pool) => [
    ...[...(pool.reservations ?? [])].flatMap(([address, keys]) =>
      keys
        .filter((key) => !reserved.get(address)?.includes(key))
        .map((key) => `the reservation of ${address} for Service ${key} in pool ${pool.name} ends`),
    ),
    ...(pool.excluded ?? [])
      .filter(({ text }) => !unchanged.has(text))
      .filter(
        ({ address, length }) => !excluded.some((other) => other.length <= length && prefixContains(other, address)),
      )
      .map(({ text }) => `the exclusion of ${text.replace(/^([\d.]+)\/32$|\/128$/, "$1")} in pool ${pool.name} ends`),
  ])
}
