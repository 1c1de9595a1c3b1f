import type { ConfigurationCondition } from "../../config/cluster-api.ts"
import type { ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { BookRequest, PoolAnswer } from "../../decisions/allocation/allocation-table.ts"
import type { ServiceOutcome } from "../../decisions/allocation/outcome.ts"
import type { ServiceVerdict } from "../../decisions/announcement/service.ts"
import type { Announcement } from "../../decisions/announcement/transition.ts"
import type { DecidedOn } from "../announcer/service.ts"
import type { BfdReport } from "../bfd/messages.ts"
import type { Layer2Happened } from "../layer2/messages.ts"
import type { BgpReport } from "../session/messages.ts"
import type { Entry } from "./entry.ts"
import type { AllocationReason } from "../../decisions/allocation/reasons.ts"
import type { AllocationHints } from "../../decisions/allocation/reservations.ts"

/**
 * What the history hears. Others tell it facts as they have them, after they have acted on them, and never wait for it. To
 * put the facts into words is its own work, so that a fault there harms nobody else.
 */
export type HistoryCommand =
  | AddressesDecided
  /** The Service was deleted, or another load balancer serves it now. Its addresses are free. */
  | {
      readonly kind: "service-gone"
      readonly atMs: number
      readonly service: ServiceKey
      readonly ips: readonly string[]
    }
  | AnnouncementChanged
  | Layer2Happened
  | BgpReport
  | BfdReport
  /** A configuration has come into force, or was refused. */
  | { readonly kind: "configuration-judged"; readonly atMs: number; readonly condition: ConfigurationCondition }
  | { readonly kind: "entry"; readonly entry: Entry }
  | Read
  /** The process is about to end: this is the last entry. Answered when the file has everything. */
  | { readonly kind: "stopping"; readonly atMs: number; readonly replyTo: ActorRef<"written"> }
  | { readonly kind: "metrics"; readonly replyTo: ActorRef<HistoryMetrics> }

/** The controller has decided something new about the addresses of a Service. */
export interface AddressesDecided {
  readonly kind: "addresses-decided"
  /** See the entry `address-given`. */
  readonly overwrittenBy?: string
  readonly atMs: number
  readonly service: ServiceKey
  /** What it had before. */
  readonly before: readonly string[]
  readonly decision: Pick<ServiceOutcome, "state" | "ingress" | "condition">
  readonly because: readonly AllocationReason[]
  readonly on: AllocatedOn
}

/** The facts that a decision about addresses was made from. */
export interface AllocatedOn {
  readonly service: ServiceFacts
  readonly pools: ReadonlyMap<string, Pool>
  readonly hints: AllocationHints
  /** In the order in which the controller asked. */
  readonly asked: readonly Asked[]
}

/** A question to a pool, and what the pool has answered. */
export interface Asked {
  readonly request: BookRequest
  readonly answer: PoolAnswer
}

/** This node announces something else for a Service than before. */
export interface AnnouncementChanged {
  readonly kind: "announcement-changed"
  readonly atMs: number
  readonly service: ServiceKey
  readonly before: Announcement | undefined
  readonly after: Announcement | undefined
  readonly verdict: ServiceVerdict
  readonly on: DecidedOn
}

export interface Read {
  readonly kind: "read"
  readonly question: Question
  /** If there is nothing to say: how long to wait for it. */
  readonly waitMs: number
  readonly replyTo: ActorRef<Page>
}

export interface Question {
  /** Only entries with one of these names: addresses, Services, nodes, peers. Empty: all. */
  readonly about: readonly string[]
  /** Also the facts that decisions were made from. `troupe history replay` needs them. */
  readonly facts?: boolean
  /** Only what happened later, in Unix milliseconds. */
  readonly sinceMs?: number
  /** The `next` of the page before: only what came after it. */
  readonly after?: string
}

export interface Page {
  /** The oldest first. Each is the JSON of an `Entry`, or of a `Fact` if the question asks for facts. */
  readonly lines: readonly string[]
  /** For the question after this one. */
  readonly next: string
  /** Of the time before, only what still held then is known. Absent: nothing was forgotten. */
  readonly completeSinceMs?: number
}

/** What `/debug/history` of one process answers. */
export interface History extends Omit<Page, "lines"> {
  readonly component: "controller" | "speaker"
  /** Of the speaker's node, or of the controller's Pod. */
  readonly name: string
  /** The clock of its host, in Unix milliseconds. */
  readonly nowMs: number
  /** Subnets of the interfaces of its host: `192.0.2.0/24`. Absent: an older version does not say. */
  readonly subnets?: readonly string[]
  /** The oldest first. */
  readonly entries: readonly Entry[]
}

export interface HistoryMetrics {
  readonly entries: number
  readonly characters: number
  /** Since the process began. */
  readonly written: number
  /** Those that are missing from the file. */
  readonly lost: number
}
