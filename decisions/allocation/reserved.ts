import { memoize } from "../../common/collections.ts"
import { quoteName } from "../../common/plain-text.ts"
import type { ParsedService, ServiceKey } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import { findPool } from "./pool-index.ts"
import { getRequestedIps, getRequestedPool, getRequestedPools } from "./request.ts"

type Pools = ReadonlyMap<string, Pool>

const getIndex = memoize((pools: Pools) => {
  const index = new Map<ServiceKey, readonly Ip[]>()
  for (const { reservations = [] } of pools.values())
    for (const [address, keys] of reservations)
      for (const key of keys) index.set(key, [...(index.get(key) ?? []), address])
  return index
})

/** Returns the addresses that pools reserve for a Service: at most one of each family. */
export const listReserved = (key: ServiceKey, pools: Pools): readonly Ip[] => getIndex(pools).get(key) ?? []

export const isReservedFor = (key: ServiceKey, address: Ip, pools: Pools): boolean =>
  listReserved(key, pools).includes(address)

/** Says what in the Service itself keeps it from its reserved address. Undefined if nothing does. */
export function describeOverruled(service: ParsedService, address: Ip, pools: Pools): string | undefined {
  const [addresses, names] = [getRequestedIps(service), getRequestedPools(service)]
  if (addresses.length > 0 && !addresses.includes(address)) return `the Service requests ${addresses.join(", ")}`
  if (names.length > 0 && !names.includes(findPool(pools, [address])?.name ?? ""))
    return `the Service requests pool ${quoteName(getRequestedPool(service))}`
  const hasFamily = service.clusterIPs.some((ip) => ip.includes(":") === (getIpFamily(address) === "ipv6"))
  return hasFamily ? undefined : "the Service lacks that IP family"
}

/** Returns true if the address's pool gives the Service a reserved one of the other family, and so offers it this family too. */
export const isBesideReserved = (service: ParsedService, address: Ip, pools: Pools): boolean =>
  listReserved(service.key, pools).some(
    (reserved) =>
      getIpFamily(reserved) !== getIpFamily(address) &&
      findPool(pools, [reserved]) === findPool(pools, [address]) &&
      describeOverruled(service, reserved, pools) === undefined,
  )
