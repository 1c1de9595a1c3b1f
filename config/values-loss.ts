import { getIpFamily, type Ip, parseIp } from "../protocols/ip.ts"
import { type Prefix, prefixContains } from "../protocols/prefix.ts"
import { compileValidPools } from "./compile.ts"
import type { ConfigResources, LabelSelector, ParsedService, ServiceKey } from "./objects.ts"
import { selectorsAllow } from "./selector.ts"
import type { Pool } from "./snapshot.ts"

/** What new Helm values would take from a Service. */
export interface ValuesLoss {
  /** `range` is a part of a pool that otherwise stays. `peer` is the last one that a BGPAdvertisement reaches. */
  readonly kind: "pool" | "range" | "advertisement" | "peer"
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
): (service: ParsedService) => ValuesLoss | undefined {
  const [oldPools, newPools] = [compileValidPools(before).pools, compileValidPools(after).pools]
  function findKind(old: Pool, address: Ip, { labels }: ParsedService): ValuesLoss["kind"] | undefined {
    const next = newPools.get(old.name)
    if (next === undefined) return "pool"
    if (!contains(next, address) && !isRenumbered(old, next, address)) return "range"
    return findGap(old, before, labels) === undefined ? findGap(next, after, labels) : undefined
  }
  return (service) => {
    for (const address of service.ingress.flatMap(({ ip }) => parseIp(ip) ?? [])) {
      const old = oldPools.values().find((pool) => contains(pool, address))
      const kind = old && findKind(old, address, service)
      if (old && kind) return { kind, pool: old.name, service: service.key, address }
    }
    return undefined
  }
}

const contains = ({ blocks }: Pool, address: Ip): boolean => blocks.some((block) => prefixContains(block, address))

const overlaps = (a: Prefix, b: Prefix): boolean => prefixContains(a, b.address) || prefixContains(b, a.address)

function isRenumbered(old: Pool, next: Pool, address: Ip): boolean {
  const blocks = next.blocks.filter(({ family }) => family === getIpFamily(address))
  return blocks.length > 0 && !blocks.some((block) => old.blocks.some((other) => overlaps(block, other)))
}

/** Returns what the pool lacks to announce a Service with these labels. */
function findGap(
  { l2Advertisements, bgpAdvertisements }: Pool,
  { peers }: ConfigResources,
  labels: ParsedService["labels"],
): "advertisement" | "peer" | undefined {
  const selects = ({ serviceSelectors }: { readonly serviceSelectors: readonly LabelSelector[] }) =>
    selectorsAllow(serviceSelectors, labels)
  if (l2Advertisements.some(selects)) return undefined
  const bgp = bgpAdvertisements.filter(selects)
  if (bgp.length === 0) return "advertisement"
  const hasPeer = bgp.some(({ peers: wanted }) =>
    peers.some(({ name }) => wanted.length === 0 || wanted.includes(name)),
  )
  return hasPeer ? undefined : "peer"
}

/** Says what the values would take, and names both ways out. */
export function describeLoss({ kind, pool, service, address }: ValuesLoss): string {
  const [what, action] = {
    pool: [`IPAddressPool ${pool}`, "delete the pool"],
    range: [`a range of IPAddressPool ${pool}`, "remove the range from the pool"],
    advertisement: [`the last advertisement of IPAddressPool ${pool}`, "delete the advertisement"],
    peer: [`the last BGPPeer of IPAddressPool ${pool}`, "delete the peer"],
  }[kind]
  return `Nothing was changed, because the Helm values drop ${what}, which Service ${service} needs for ${address}. Put it back into the values under the same name. If you mean it, ${action} with kubectl.`
}
