import type { OtherHosts } from "../../config/objects.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Prefix } from "../../protocols/prefix.ts"
import type { Topic } from "../../supervision/topics.ts"

export const scoutingTopic: Topic<ScoutingPlan> = { name: "scouting" }
export const otherHostsTopic: Topic<OtherHostsReport> = { name: "other-hosts" }

/** Addresses of one pool and family, and the interfaces on which they would be announced. */
export interface Question {
  readonly addresses: readonly Ip[]
  readonly interfaces: "all" | readonly string[]
}

/** What the layer 2 thread is to ask the segment about, beside the addresses that it announces. */
export interface ScoutingPlan {
  readonly kind: "scouting"
  /** The next free addresses of the pools that this node looks after. */
  readonly free: readonly Question[]
  /** Ranges that have just been added, so that nobody can have asked about them before a Service got an address there. */
  readonly fresh: readonly Prefix[]
}

/** The addresses that other hosts have answered for. */
export interface OtherHostsReport {
  readonly kind: "other-hosts"
  readonly hosts: OtherHosts
}
