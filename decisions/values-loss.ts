import { getIpFamily, type Ip, parseIp } from "../protocols/ip.ts"
import { type Prefix, prefixContains } from "../protocols/prefix.ts"
import { compileValidPools } from "../config/compile.ts"
import type { ConfigResources, LabelSelector, ParsedService, ServiceKey } from "../config/objects.ts"
import { selectorsAllow } from "../config/selector.ts"
import type { Pool } from "../config/snapshot.ts"
import { checkPoolAccess } from "./allocation/compatibility.ts"
import { findPool } from "./allocation/pool-index.ts"

/** What new Helm values would take from a Service. */
interface ValuesLoss {
  /** `range` is a part of a pool that otherwise stays, and `access` is its `serviceAllocation`. Each protocol has its own clients. */
  readonly kind: "pool" | "range" | "access" | "layer2" | "bgp"
  readonly pool: string
  readonly service: ServiceKey
  readonly address: Ip
}

/**
 * Returns a function that tells what a Service loses if the configuration changes from `before` to `after`.
 *
 * Wholly new ranges in a pool are no loss, because only an operator who renumbers writes them. Fewer ranges are what a rollback
 * or an old values file looks like.
 */
export function createLossFinder(
  before: ConfigResources,
  after: ConfigResources,
): (service: ParsedService) => string | undefined {
  const [oldPools, newPools] = [compileValidPools(before).pools, compileValidPools(after).pools]
  function findKind(old: Pool, address: Ip, service: ParsedService): ValuesLoss["kind"] | undefined {
    const next = newPools.get(old.name)
    if (next === undefined) return "pool"
    if (findPool(newPools, [address]) !== next && !isRenumbered(old, next, address)) return "range"
    const kept = listSupports(next, after, service)
    return listSupports(old, before, service).find((support) => !kept.includes(support))
  }
  return (service) => {
    for (const address of service.ingress.flatMap(({ ip }) => parseIp(ip) ?? [])) {
      const old = findPool(oldPools, [address])
      const kind = old && findKind(old, address, service)
      if (old && kind) return describeLoss({ kind, pool: old.name, service: service.key, address })
    }
    return undefined
  }
}

const overlaps = (a: Prefix, b: Prefix): boolean => prefixContains(a, b.address) || prefixContains(b, a.address)

function isRenumbered(old: Pool, next: Pool, address: Ip): boolean {
  const blocks = next.blocks.filter(({ family }) => family === getIpFamily(address))
  return blocks.length > 0 && !blocks.some((block) => old.blocks.some((other) => overlaps(block, other)))
}

/** Returns what a pool has to give a Service its address and its traffic. */
function listSupports(pool: Pool, { peers }: ConfigResources, service: ParsedService): readonly ValuesLoss["kind"][] {
  const selects = ({ serviceSelectors }: { readonly serviceSelectors: readonly LabelSelector[] }) =>
    selectorsAllow(serviceSelectors, service.labels)
  const hasPeer = pool.bgpAdvertisements
    .filter(selects)
    .some(({ peers: wanted }) => peers.some(({ name }) => wanted.length === 0 || wanted.includes(name)))
  return [
    ...(checkPoolAccess(pool, service) === undefined ? (["access"] as const) : []),
    ...(pool.l2Advertisements.some(selects) ? (["layer2"] as const) : []),
    ...(hasPeer ? (["bgp"] as const) : []),
  ]
}

/** Says what the values would take, and names both ways out. */
function describeLoss({ kind, pool, service, address }: ValuesLoss): string {
  const [what, action] = {
    pool: [`IPAddressPool ${pool}`, "delete the pool"],
    range: [`a range of IPAddressPool ${pool}`, "remove the range from the pool"],
    access: [`the access to IPAddressPool ${pool}`, "change the pool's serviceAllocation"],
    layer2: [`the last L2Advertisement of IPAddressPool ${pool}`, "delete the advertisement"],
    bgp: [`the last BGPAdvertisement or BGPPeer of IPAddressPool ${pool}`, "delete that"],
  }[kind]
  return `Nothing was changed, because the Helm values drop ${what}, which Service ${service} needs for ${address}. Put it back into the values under the same name. If you mean it, ${action} with kubectl.`
}
