// A pool that moves from layer 2 to BGP stays in layer 2 while a BGP resource is invalid. Only running speakers know that it was there.
import { memoize } from "../common/collections.ts"
import type { ConfigSnapshot, L2Advertisement, Pool } from "./snapshot.ts"

/**
 * Returns `current`, with the L2Advertisements of `running` for each pool that has lost them to a BGPAdvertisement.
 * @param compileInvalid Returns the configuration of all nodes together, or undefined if that is valid.
 */
export function withKeptLayer2(
  current: ConfigSnapshot,
  running: ConfigSnapshot,
  compileInvalid: () => ConfigSnapshot | undefined,
): ConfigSnapshot {
  const listLost = ({ name, l2Advertisements }: Pool) =>
    l2Advertisements.length > 0 ? [] : (running.pools.get(name)?.l2Advertisements ?? [])
  const invalid = current.pools.values().some((pool) => listLost(pool).length > 0) ? compileInvalid() : undefined
  if (invalid === undefined) return current
  return mapAdvertisements(current, (pool) =>
    pool.l2Advertisements.length === 0 && invalid.pools.get(pool.name)?.bgpAdvertisements.length
      ? listLost(pool).map((lost) => ({ ...lost, isKept: true }))
      : pool.l2Advertisements,
  )
}

export const listKeptPools = memoize(({ pools }: ConfigSnapshot): readonly string[] =>
  [...pools.values()].filter(({ l2Advertisements }) => l2Advertisements[0]?.isKept).map(({ name }) => name),
)

/** Lets the kept L2Advertisements select only the nodes whose speakers keep them too. */
export const limitKeptLayer2 = (snapshot: ConfigSnapshot, keeps: (node: string) => boolean): ConfigSnapshot =>
  mapAdvertisements(snapshot, ({ l2Advertisements }) =>
    l2Advertisements.map((one) => (one.isKept ? { ...one, nodes: new Set(one.nodes.values().filter(keeps)) } : one)),
  )

const mapAdvertisements = (
  snapshot: ConfigSnapshot,
  map: (pool: Pool) => readonly L2Advertisement[],
): ConfigSnapshot => ({
  ...snapshot,
  pools: new Map(snapshot.pools.values().map((pool) => [pool.name, { ...pool, l2Advertisements: map(pool) }])),
})
