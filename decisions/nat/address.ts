import { memoize } from "../../common/collections.ts"
import type { Sources } from "../../common/nat-tables.ts"
import { maxSourceRanges, type ParsedService, type ServiceEndpoints } from "../../config/objects.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import { parsePrefix } from "../../protocols/prefix.ts"

/** What the rules for dead nodes' Pods, for ping and for closed ports need to know of a Service address. */
export interface ServedAddress {
  readonly services: readonly { readonly service: ParsedService; readonly endpoints: ServiceEndpoints | undefined }[]
  /** `elsewhere` if another node is elected in layer 2. This one may have to take over before the election changes. */
  readonly announced: "here" | "elsewhere" | "no"
  /** True if this node advertises it by BGP. */
  readonly isRouted: boolean
  /** True if a DHCP server may have leased it. */
  readonly isLeased: boolean
}

const groupRanges = memoize((ranges: readonly string[]) => {
  const prefixes = ranges.flatMap((range) => parsePrefix(range.trim()) ?? [])
  const sources = prefixes.map(({ address, length }) => ({ address, length }))
  return Object.groupBy(sources, ({ address }) => getIpFamily(address))
})

/** Returns whom the Service surely admits at this address. kube-proxy ignores the ranges of the other family. */
export const listSources = ({ sourceRanges = [] }: ParsedService, ip: Ip): Sources =>
  sourceRanges.length === 0
    ? "all"
    : (groupRanges(sourceRanges)[getIpFamily(ip)] ?? (sourceRanges.length < maxSourceRanges ? "all" : []))
