import type { ConfigurationCondition } from "../../config/cluster-api.ts"
import type { ServiceKey } from "../../config/objects.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { AllocationOutcome } from "../../decisions/allocation/outcome.ts"
import type { ServiceVerdict } from "../../decisions/announcement/service.ts"
import type { Announcement } from "../../decisions/announcement/transition.ts"
import type { BfdReport } from "../bfd/messages.ts"
import type { Layer2Event } from "../layer2/messages.ts"
import type { BgpReport } from "../session/messages.ts"
import type { HistoryEntry } from "./entry.ts"
import type { AllocationReason } from "../../decisions/allocation/reasons.ts"

/**
 * Messages to the history actor. Senders pass raw data and do not wait for a reply. The history actor formats the data, so a
 * formatting bug cannot crash a sender.
 */
export type HistoryCommand =
  | AllocationDecidedMessage
  /** A Service released its addresses because it was deleted or its `loadBalancerClass` changed. */
  | {
      readonly kind: "service-deleted"
      readonly atMs: number
      readonly service: ServiceKey
      readonly ips: readonly string[]
    }
  | AnnouncementChanged
  | Layer2Event
  | BgpReport
  | BfdReport
  /** A new Troupe configuration was validated, and was either activated or rejected. */
  | {
      readonly kind: "configuration-checked"
      readonly atMs: number
      readonly condition: ConfigurationCondition
      /** True for the first one since the speaker started or the controller began to lead. */
      readonly isFirst: boolean
    }
  | { readonly kind: "entry"; readonly entry: HistoryEntry }
  | ReadHistoryRequest
  /** Records that the daemon is shutting down. The reply is sent once the history file has been written. */
  | { readonly kind: "stopping"; readonly atMs: number; readonly replyTo: ActorRef<"written"> }
  | { readonly kind: "metrics"; readonly replyTo: ActorRef<HistoryMetrics> }

/** Notifies the history actor of an allocation decision that changed a Service. */
export interface AllocationDecidedMessage {
  readonly kind: "addresses-decided"
  /** The field manager that overwrote the Service's status, or empty if unknown. Absent if the status was not overwritten. */
  readonly overwrittenBy?: string
  readonly atMs: number
  readonly service: ServiceKey
  /** The Service's addresses before this allocation. */
  readonly before: readonly string[]
  readonly decision: Pick<AllocationOutcome, "state" | "ingress" | "pool" | "condition">
  readonly reasons: readonly AllocationReason[]
}

/** Notifies the history actor that this node's announcement of a Service has changed. */
export interface AnnouncementChanged {
  readonly kind: "announcement-changed"
  readonly atMs: number
  readonly service: ServiceKey
  readonly before: Announcement | undefined
  readonly after: Announcement | undefined
  readonly verdict: ServiceVerdict
  readonly nodeName: string
}

export interface ReadHistoryRequest {
  readonly kind: "read"
  readonly query: HistoryQuery
  /** How long to wait for a new history entry if no existing entry matches the query. */
  readonly waitMs: number
  readonly replyTo: ActorRef<HistoryPage>
}

/** A filter for history entries, and the position from which to continue reading. */
export interface HistoryQuery {
  /** Selects the history entries that mention any of these addresses, Services, nodes or peers. An empty list selects all. */
  readonly subjects: readonly string[]
  /** Selects entries after this time, in Unix milliseconds. */
  readonly sinceMs?: number
  /** Selects entries after this cursor, the `next` of a previous page. */
  readonly after?: string
  /** If true, `sinceMs` spares the entries from which the speaker's state follows. */
  readonly hasState?: boolean
}

/** One page of the result of a `HistoryQuery`. */
export interface HistoryPage {
  /** JSON lines, oldest first. Each is a `HistoryEntry`. */
  readonly lines: readonly string[]
  /** The cursor for the next query. */
  readonly next: string
  /** The time of the oldest entry that is kept, whether the query selects it or not, in Unix milliseconds. */
  readonly oldestMs?: number
  /** The history is complete from this time on, in Unix milliseconds. Absent if no entry was ever dropped. */
  readonly completeSinceMs?: number
}

/** The response of `/debug/history`. */
export interface History extends Omit<HistoryPage, "lines"> {
  readonly component: "controller" | "speaker"
  /** The name of the speaker's node or the controller's Pod. */
  readonly name: string
  /** The daemon's current time, in Unix milliseconds. */
  readonly nowMs: number
  /** Whether this controller leads. Speakers omit it. */
  readonly leader?: boolean
  /** The subnets of the daemon's host, in CIDR notation. */
  readonly subnets: readonly string[]
  /** The entries, oldest first. */
  readonly entries: readonly HistoryEntry[]
}

export interface HistoryMetrics {
  readonly entries: number
  readonly characters: number
  /** The number of history entries recorded since the daemon started. */
  readonly written: number
  /** The number of history entries that could not be written to the history file. */
  readonly lost: number
}
