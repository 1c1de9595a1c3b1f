import { memoize } from "../../common/collections.ts"
import { maxAdditional, splitAddresses, withMainOnly } from "../../config/additional-ips.ts"
import type { ParsedService, ServiceKey } from "../../config/objects.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import { findRange } from "../allocation/pool-index.ts"
import { parseCurrentAddresses } from "../allocation/request.ts"
import type { ClusterView } from "./cluster-view.ts"

/**
 * A Service with only those addresses in its status that are announced together: the main ones, or one additional address. Each part
 * has its own pool, election and routes, so an address stays on its node when it changes between main and additional.
 */
export interface ServicePart extends ParsedService {
  readonly additional?: {
    readonly address: Ip
    /** The first address of the whole Service. */
    readonly first: Ip
    /** The nearest additional address of the first one's family, up to this one or else after it. Without one, the first. */
    readonly partner: Ip
  }
}

/** `namespace/name` for the main addresses, and `namespace/name/address` for an additional one. */
export type PartKey = string

export const formatPartKey = (key: ServiceKey, additional: string | undefined): PartKey =>
  additional === undefined ? key : `${key}/${additional}`

export const getPartKey = ({ key, additional }: ServicePart): PartKey => formatPartKey(key, additional?.address)

export const toServiceKey = (key: PartKey): ServiceKey => key.split("/", 2).join("/")

type Parts = readonly [ServicePart, ...ServicePart[]]

/** Returns the parts of a Service, the main one first. Without additional addresses, that is the Service itself. */
export const listParts = (service: ParsedService): Parts => (service.ingress.length < 2 ? [service] : split(service))

const split = memoize((service: ParsedService): Parts => {
  const { main, additional } = splitAddresses([...new Set(parseCurrentAddresses(service))])
  const parts = additional.slice(0, maxAdditional).map((address, index) => {
    const [first = address] = main
    const isLike = (ip: Ip) => getIpFamily(ip) === getIpFamily(first)
    const partner = additional.slice(0, index + 1).findLast(isLike) ?? additional.find(isLike) ?? first
    return { ...service, ingress: [{ ip: address }], additional: { address, first, partner } }
  })
  return [withMainOnly(service), ...parts]
})

/** Returns the address whose hash ranks the nodes for a part. `own` is the part's first layer 2 address. */
export function getElectionIp({ additional }: ServicePart, own: Ip, view: ClusterView): Ip {
  if (additional === undefined) return own
  // A former pair of main addresses was ranked by its first.
  if (!view.isMixedRing) return additional.partner
  // MetalLB elects one node for all addresses if they are in one pool, and otherwise announces none.
  const { pools } = view.snapshot
  return findRange(pools, additional.first) === findRange(pools, own) ? additional.first : own
}

/**
 * Returns what each part continues of `earlier`, which has the main part first: the entry with one of its addresses, or for new main
 * addresses the former ones. `ended` are the entries that no part continues.
 */
export function matchParts<Entry extends { readonly ips: readonly string[] }>(
  earlier: readonly (Entry | undefined)[],
  parts: readonly (ServicePart | undefined)[],
): { readonly matched: readonly (Entry | undefined)[]; readonly ended: readonly Entry[] } {
  if (earlier.length <= 1 && parts.length === 1) return { matched: earlier, ended: [] }
  const matched = parts.map((part) => earlier.find((one) => part?.ingress.some(({ ip }) => one?.ips.includes(ip))))
  if (!matched.includes(earlier[0])) matched[0] ??= earlier[0]
  return { matched, ended: earlier.flatMap((one) => (one === undefined || matched.includes(one) ? [] : [one])) }
}
