// An address that leaves all pools stays with its Service until the controller moves it, which lets a pool be renamed or split.
// Every running speaker keeps it as it was, so that it fails over as before, and the rest of the configuration takes effect.
import type { ParsedService } from "../../config/objects.ts"
import type { ConfigSnapshot, Pool } from "../../config/snapshot.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import { getAddressBits, toEnclosingPrefix } from "../../protocols/prefix.ts"
import { findRange } from "../allocation/pool-index.ts"
import { parseCurrentAddresses } from "../allocation/request.ts"
import { findServicePool } from "./service-pool.ts"

/** No IPAddressPool can have a name that ends like this. */
const suffix = " (removed)"

/** Returns `next` with pools for the Services' addresses that only `running` has a pool for, and lists these addresses. */
export function keepStranded(
  next: ConfigSnapshot,
  running: ConfigSnapshot | undefined,
  services: Iterable<ParsedService>,
): { readonly snapshot: ConfigSnapshot; readonly stranded: readonly Ip[] } {
  const formerPools = new Map<Ip, Pool>()
  for (const service of services)
    for (const address of parseCurrentAddresses(service)) {
      if (findRange(next.pools, address) ?? findServicePool([address], next, service)) continue
      const former = running && findRange(running.pools, address)
      if (former !== undefined) formerPools.set(address, former)
    }
  if (formerPools.size === 0) return { snapshot: next, stranded: [] }

  const pools = new Map(next.pools)
  const byName = Map.groupBy(formerPools, ([, { name }]) => (name.endsWith(suffix) ? name : name + suffix))
  for (const [name, entries] of byName) {
    const { l2Advertisements = [], bgpAdvertisements = [] } = entries[0]?.[1] ?? {}
    const blocks = entries.map(([address]) => toEnclosingPrefix(address, getAddressBits(getIpFamily(address))))
    pools.set(name, { name, blocks, autoAssign: false, avoidBuggyIPs: false, l2Advertisements, bgpAdvertisements })
  }
  return { snapshot: { ...next, pools }, stranded: [...formerPools.keys()] }
}
