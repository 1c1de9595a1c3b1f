import leven from "leven"
import type { ParsedService } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import { prefixContains, toEnclosingPrefix } from "../../protocols/prefix.ts"
import { findPool } from "./pool-index.ts"
import { getRequestedIps, getRequestedPools, isPoolRequestMet, poolAnnotation } from "./request.ts"

const maxEdits = 2
const networkBits = { ipv4: 16, ipv6: 48 }

/** Returns the addresses of the same family as `address` or, if there are none, all. */
export function pickRelated(addresses: readonly Ip[], address: Ip): readonly Ip[] {
  const same = addresses.filter((ip) => getIpFamily(ip) === getIpFamily(address))
  return same.length > 0 ? same : addresses
}

/**
 * Returns those of a Service's addresses `own` for which a request that cannot be met looks like a slip, because it points to where
 * they are. By any other request, the owner may be hiding a public Service, which must lose the address at once. Each family is
 * judged alone.
 */
export function filterSlips(
  service: ParsedService,
  own: readonly Ip[],
  pools: ReadonlyMap<string, Pool>,
): readonly Ip[] {
  const isNearPool = (name: string, ip: Ip) => {
    const present = [findPool(pools, [ip])?.name ?? service.annotations[poolAnnotation]?.split(",", 2) ?? []].flat()
    return present.some((other) => other === name || (!pools.has(name) && leven(name, other) <= maxEdits))
  }
  const isNearAddress = (address: Ip, ip: Ip) => {
    const pool = findPool(pools, [address])
    const network = toEnclosingPrefix(address, networkBits[getIpFamily(address)])
    return pool ? findPool(pools, [ip]) === pool : prefixContains(network, ip)
  }
  const names = isPoolRequestMet(service) ? [] : getRequestedPools(service)
  return own.filter((address) => {
    const related = pickRelated(own, address)
    return (
      (names.length === 0 || names.some((name) => related.some((ip) => isNearPool(name, ip)))) &&
      pickRelated(getRequestedIps(service), address).every((requested) =>
        pickRelated(own, requested).some((ip) => isNearAddress(requested, ip)),
      )
    )
  })
}
