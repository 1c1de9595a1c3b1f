import { memoize } from "../../common/collections.ts"
import type { Pool } from "../../config/snapshot.ts"
import { getPrefixBounds } from "../../protocols/ip-range.ts"
import { type IpFamily, getIpFamily, type Ip, ipToNumber } from "../../protocols/ip.ts"
import { isBuggyAddress } from "./capacity.ts"

type Pools = ReadonlyMap<string, Pool>

interface Range {
  readonly first: bigint
  readonly last: bigint
  readonly pool: Pool
}

/** Returns the address ranges of all pools, sorted per IP family. The result is cached, because `pools` is immutable. */
const getIndex = memoize((pools: Pools) => {
  const index: Record<IpFamily, Range[]> = { ipv4: [], ipv6: [] }
  for (const pool of pools.values())
    for (const block of pool.blocks) index[block.family].push({ ...getPrefixBounds(block), pool })
  for (const ranges of Object.values(index)) ranges.sort((a, b) => (a.first < b.first ? -1 : 1))
  return index
})

/** Returns the pool that contains all these addresses, if any. Respects `avoidBuggyIPs`. */
export function findPool(pools: Pools, addresses: readonly Ip[]): Pool | undefined {
  const [first, ...others] = addresses
  const owner = first && findOwner(pools, first)
  return owner && others.every((address) => findOwner(pools, address) === owner) ? owner : undefined
}

/** Groups addresses by the pool that contains them. Returns undefined if one of them is in no pool. */
export function groupByPool(pools: Pools, addresses: readonly Ip[]): ReadonlyMap<Pool, readonly Ip[]> | undefined {
  const byPool = new Map<Pool, readonly Ip[]>()
  for (const address of addresses) {
    const pool = findOwner(pools, address)
    if (pool === undefined) return undefined
    byPool.set(pool, [...(byPool.get(pool) ?? []), address])
  }
  return byPool
}

function findOwner(pools: Pools, address: Ip): Pool | undefined {
  const pool = findRange(pools, address)
  return pool?.avoidBuggyIPs && isBuggyAddress(ipToNumber(address), getIpFamily(address)) ? undefined : pool
}

/** Returns the pool whose ranges contain the address, even if `avoidBuggyIPs` skips it. */
export function findRange(pools: Pools, address: Ip): Pool | undefined {
  const family = getIpFamily(address)
  const ranges = getIndex(pools)[family]
  const number = ipToNumber(address)
  let [low, high] = [0, ranges.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if ((ranges[middle]?.first ?? 0n) <= number) low = middle + 1
    else high = middle
  }
  const range = ranges[low - 1]
  return range === undefined || number > range.last ? undefined : range.pool
}
