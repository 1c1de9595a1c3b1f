import type { OtherHosts } from "../../config/objects.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { AddressRange } from "../../protocols/ip-range.ts"
import type { Topic } from "../../supervision/topics.ts"

export const scoutingTopic: Topic<ScoutingPlan> = { name: "scouting" }
export const otherHostsTopic: Topic<OtherHostsReport> = { name: "other-hosts" }

/** One family of a layer 2 pool that this node may announce. */
export interface ScoutedPool {
  readonly ranges: readonly AddressRange[]
  readonly interfaces: "all" | readonly string[]
  /** The next free addresses, if this node looks after the pool. */
  readonly free: readonly Ip[]
}

/** What the layer 2 thread is to ask the segment about, beside the addresses that it announces. */
export interface ScoutingPlan {
  readonly kind: "scouting"
  readonly pools: readonly ScoutedPool[]
  /** The addresses of the BGP routers and of the Nodes, by which their MACs are recognized. */
  readonly routers: readonly string[]
  readonly nodes: readonly string[]
}

/** The addresses that other hosts have answered for. */
export interface OtherHostsReport {
  readonly kind: "other-hosts"
  readonly hosts: OtherHosts
}
