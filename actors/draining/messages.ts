import { noPassGroup } from "../../cluster/node-meta.ts"
import type { DrainingAddress } from "../../decisions/draining/announcers.ts"
import type { DrainingNode } from "../../decisions/draining/segment.ts"
import type { DrainingProblem, DrainingStatus } from "../../decisions/draining/status.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { MapTopic, StateUpdate } from "../../supervision/desired-state.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { Topic } from "../../supervision/topics.ts"

export const announcersTopic: MapTopic<AnnouncersUpdate> = { name: "announcers", isMap: true, isDurable: true }
export const drainingTopic: Topic<DrainingReport> = { name: "draining-report" }

/** The Service addresses with their announcers. The header lists the nodes, including this one. */
export interface AnnouncersUpdate {
  readonly kind: "announcers"
  readonly update: StateUpdate<readonly DrainingNode[], Ip, DrainingAddress>
}

export interface DrainingReport {
  readonly kind: "draining-report"
  readonly status: DrainingStatus
  /** True if the tables have all hops that they are going to get for now. */
  readonly isSettled: boolean
  /** See `NodeMeta.passGroup`. */
  readonly passGroup: number
  /** See `NodeMeta.provenPlanes`. */
  readonly provenPlanes?: number | undefined
}

export const noDrainingReport: DrainingReport = {
  kind: "draining-report",
  status: { links: [] },
  isSettled: false,
  passGroup: noPassGroup,
}

export type DrainingCommand =
  /** Deletes the tables for good. */
  | { readonly kind: "remove-table"; readonly replyTo: ActorRef<{ readonly kind: "done" }> }
  | { readonly kind: "count-connections"; readonly replyTo: ActorRef<ConnectionCount> }

export interface ConnectionCount {
  readonly kind: "connections"
  /** The clients' TCP connections to Service addresses that only this node can forward. Absent if they cannot be counted. */
  readonly count?: number
  /** Why a move resets connections anyway. The count leaves those out. */
  readonly problem?: DrainingProblem
}
