import type { ParsedService } from "../../config/objects.ts"
import { selectorsAllow } from "../../config/selector.ts"
import type { Pool, ConfigSnapshot } from "../../config/snapshot.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import { findRange } from "../allocation/pool-index.ts"
import { isOwnPool, rebase } from "../allocation/renumber.ts"

/** The pool of a Service. If the Service has addresses from pools `a` and `b`, this is a merged pool named `a,b`. */
export interface ServicePool extends Pool {
  /** The only address to announce by layer 2. Set if the Service's other address is in a pool that does not use layer 2. */
  readonly layer2Ips?: readonly [Ip]
}

/**
 * Returns the pool that contains a Service's addresses, or undefined if an address is in no pool. While a pool with
 * `keep-host-bits` is renumbered, its Services' addresses count as its own. Otherwise, the address of the other family would be
 * withdrawn between the change of the pool and that of the Service.
 */
export function findServicePool(
  ips: readonly Ip[],
  { pools }: ConfigSnapshot,
  service: Pick<ParsedService, "labels" | "annotations">,
): ServicePool | undefined {
  const { labels } = service
  const parts = ips.flatMap((ip) => {
    const pool = findRange(pools, ip) ?? pools.values().find((own) => rebase(ip, own) && isOwnPool(service, own))
    return pool === undefined ? [] : { ip, pool }
  })
  const [first] = parts
  if (first === undefined || parts.length < ips.length) return undefined
  if (parts.every(({ pool }) => pool === first.pool)) return first.pool
  // A Service's addresses may come from two pools only if one address is IPv4 and the other is IPv6.
  if (new Set(ips.map(getIpFamily)).size < ips.length) return undefined

  const layer2 = parts
    .map(({ ip, pool }) => ({
      ip,
      advertisements: pool.l2Advertisements.filter(({ serviceSelectors }) => selectorsAllow(serviceSelectors, labels)),
    }))
    .filter(({ advertisements }) => advertisements.length > 0)
  // The same node announces the Service's IPv4 and IPv6 addresses. That node must therefore be selected by an
  // L2Advertisement in each pool that uses layer 2.
  const isAllowed = (node: string) =>
    layer2.every(({ advertisements }) => advertisements.some(({ nodes }) => nodes.has(node)))
  const byName = new Map(
    layer2.flatMap(({ advertisements }) => advertisements).map((advertisement) => [advertisement.name, advertisement]),
  )
  const combined: Pool = {
    ...first.pool,
    name: parts.map(({ pool }) => pool.name).join(","),
    blocks: parts.flatMap(({ pool }) => pool.blocks),
    l2Advertisements: Array.from(byName.values(), (advertisement) => ({
      ...advertisement,
      nodes: new Set(advertisement.nodes.values().filter(isAllowed)),
    })),
    bgpAdvertisements: parts.flatMap(({ ip, pool }) =>
      pool.bgpAdvertisements.map((advertisement) => ({ ...advertisement, family: getIpFamily(ip) })),
    ),
  }
  const [only, second] = layer2
  return only !== undefined && second === undefined ? { ...combined, layer2Ips: [only.ip] } : combined
}
