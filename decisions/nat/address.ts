import type { Sources } from "../../common/nat-tables.ts"
import type { ParsedService, ServiceEndpoints } from "../../config/objects.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import { parsePrefix } from "../../protocols/prefix.ts"

/** What the rules for dead nodes' Pods and for ping need to know of a Service address. */
export interface ServedAddress {
  readonly services: readonly { readonly service: ParsedService; readonly endpoints: ServiceEndpoints | undefined }[]
  /** `elsewhere` if another node is elected in layer 2. This one may have to take over before the election changes. */
  readonly announced: "here" | "elsewhere" | "no"
  /** True if a DHCP server may have leased it. */
  readonly isLeased: boolean
}

/** Returns whom the Service surely admits at this address. Ranges only of the other family admit nobody. */
export function listSources({ sourceRanges }: ParsedService, ip: Ip): Sources {
  if (sourceRanges === undefined) return "all"
  return sourceRanges
    .flatMap((range) => parsePrefix(range.trim()) ?? [])
    .flatMap(({ family, address, length }) => (family === getIpFamily(ip) ? { address, length } : []))
}
