import leven from "leven"
import type { ParsedService } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import { prefixContains, toEnclosingPrefix } from "../../protocols/prefix.ts"
import { findPool } from "./pool-index.ts"
import { getRequestedIps, getRequestedPools, isPoolRequestMet, poolAnnotation } from "./request.ts"

const maxEdits = 2
const networkBits = { ipv4: 16, ipv6: 48 }

/**
 * Returns true if a request that cannot be met looks like a slip, because it points to where the Service is. By any other request,
 * its owner may be hiding a public Service, so the Service must lose its addresses `own` at once.
 */
export function isSlip(service: ParsedService, own: readonly Ip[], pools: ReadonlyMap<string, Pool>): boolean {
  const present = own.flatMap(
    (ip) => findPool(pools, [ip])?.name ?? service.annotations[poolAnnotation]?.split(",", 2) ?? [],
  )
  const isNearPool = (name: string) =>
    present.some((other) => other === name || (!pools.has(name) && leven(name, other) <= maxEdits))
  const isNearAddress = (address: Ip) => {
    const pool = findPool(pools, [address])
    const network = toEnclosingPrefix(address, networkBits[getIpFamily(address)])
    return pool ? own.some((ip) => findPool(pools, [ip]) === pool) : own.some((ip) => prefixContains(network, ip))
  }
  const names = getRequestedPools(service)
  return (isPoolRequestMet(service) || names.every(isNearPool)) && getRequestedIps(service).every(isNearAddress)
}
