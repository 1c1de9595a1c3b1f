import { memoize } from "../../common/collections.ts"
import type { ServiceKey } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"

type Pools = ReadonlyMap<string, Pool>

const getIndex = memoize((pools: Pools) => {
  const index = new Map<ServiceKey, readonly Ip[]>()
  for (const { reservations = [] } of pools.values())
    for (const [address, key] of reservations) index.set(key, [...(index.get(key) ?? []), address])
  return index
})

/** Returns the addresses that pools reserve for a Service: at most one of each family. */
export const listReserved = (key: ServiceKey, pools: Pools): readonly Ip[] => getIndex(pools).get(key) ?? []
