import type { SourceReport, SourceRequest } from "../../config/address-source/exchange.ts"
import type { AddressSource, SourceStatus } from "../../config/address-source/source.ts"
import type { StoredPool } from "../../config/address-source/store.ts"
import type { ParsedNode, ParsedService } from "../../config/objects.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Prefix } from "../../protocols/prefix.ts"

export interface SourceInput {
  readonly source: AddressSource
  readonly status: SourceStatus
  /** All pools. One with the source's name must be the source's own. */
  readonly pools: readonly StoredPool[]
  readonly report: SourceReport | undefined
  /** The LoadBalancer Services, sorted by key. */
  readonly services: readonly ParsedService[]
  readonly retained: readonly Ip[]
  /** The addresses of nodes and routers. */
  readonly hosts: readonly Ip[]
  /** The cluster IPs of all Services. */
  readonly clusterIps: ReadonlySet<string>
  readonly clusterId: string
  readonly namespace: string
  /** The nodes that the source selects. */
  readonly nodes: readonly ParsedNode[]
  readonly lastRequest: SourceRequest | undefined
  readonly timers: SourceTimers
  /** The controller's monotonic clock. */
  readonly nowMs: number
}

/** What one plan leaves for the next. Times are those of `nowMs`, so a new controller starts them again. */
export interface SourceTimers {
  /** Since when there are more leases than needed. */
  readonly surplusSinceMs?: number | undefined
  /** When a report last showed a renewal. */
  readonly renewedMs?: number | undefined
  /** Since when the servers of the leases are silent. */
  readonly serverLostMs?: number | undefined
  /** Since when only other servers answer. */
  readonly otherServerMs?: number | undefined
  /** Since when another router advertises in place of the known one. */
  readonly routerLostMs?: number | undefined
  /** The slots whose MACs only another server serves. */
  readonly skippedSlots?: readonly number[] | undefined
  /** The new addresses in the report, and from when they are believed. */
  readonly move?: { readonly targets: string; readonly dueMs: number; readonly isDelayed: boolean } | undefined
  readonly turn?: Turn | undefined
}

/** The time that one speaker gets while none succeeds. */
export interface Turn {
  /** The node that has reported last. */
  readonly node: string | undefined
  /** True once the speaker whose turn it is has reported. Until then, `node` stems from an earlier turn. */
  readonly hasReport: boolean
  readonly endMs: number
  readonly failingSinceMs: number
}

/** Static addresses of a pool, or those of another source. */
export interface PoolBlock extends Prefix {
  readonly pool: string
}
