import type { ConfigurationCondition, PoolStatus, ServiceEvent } from "../../config/cluster-api.ts"
import type { ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { ConfigurationFault } from "../../config/fault.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { WorkCounts } from "../../common/work-meter.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { ApiMessage } from "../api.ts"
import type { PoolAnswer, PoolRequest, ServiceAssignment } from "../../decisions/allocation/allocation-table.ts"
import type { Intent, Want } from "../../decisions/allocation/intent.ts"
import type { AllocationVerdict, ServiceOutcome } from "../../decisions/allocation/outcome.ts"
import type { Holding, PoolCounters, SharingTerms } from "../../decisions/allocation/pool-allocator.ts"
import type { AllocationHints, PoolReservations } from "../../decisions/allocation/reservations.ts"
import type { ConfigMapData } from "../../config/config-map-store.ts"
import type { Context } from "../../supervision/actor.ts"

/*
 *   api ──service, configuration──► allocator ──serve, release──► pools/<name>
 *                                       │ ▲                                 ▲
 *                                    turn │ turn-over               request, adopt, release
 *                                       ▼ │                                 │
 *                                  services/<ns>/<name> ────────────────────┘
 *                                       │
 *                                  desire, settled, event ──► writer ──► cluster API
 */

/** To a pool. Only the pool itself gives out its addresses. */
export type PoolMessage =
  /** All Services have claimed what they hold. From now on the pool may give out addresses that nobody holds. */
  | { readonly kind: "serve" }
  /** Replaces the reservations of these addresses. */
  | { readonly kind: "reserve"; readonly reservations: PoolReservations }
  /** A Service claims addresses that it already has. The pool accepts this at any time. */
  | {
      readonly kind: "adopt"
      readonly terms: SharingTerms
      readonly addresses: readonly Ip[]
      readonly replyTo: ActorRef<PoolReply>
    }
  | { readonly kind: "request"; readonly request: PoolRequest; readonly replyTo: ActorRef<PoolReply> }
  | { readonly kind: "release"; readonly key: ServiceKey }

export type PoolReply =
  | { readonly kind: "answer"; readonly answer: PoolAnswer }
  /** The pool was restarted and does not know yet which addresses are free. */
  | { readonly kind: "not-serving" }

/** To a Service: it has the turn. Only one Service has the turn at a time. */
export interface ServiceMessage {
  readonly kind: "turn"
  /** adopt: claim the addresses that it has, and nothing else. converge: decide anew, and act on the decision. */
  readonly what: "adopt" | "converge"
  readonly service: ServiceFacts
  readonly pools: PoolDirectory
  readonly hints: AllocationHints
  /** This is the Service's first turn, so no pool can hold an address for it. */
  readonly first: boolean
  readonly replyTo: ActorRef<TurnOver>
}

/** The pools in force. Made when they change or fill up, not for every turn. */
export interface PoolDirectory {
  readonly definitions: ReadonlyMap<string, Pool>
  readonly refs: ReadonlyMap<string, ActorRef<PoolMessage>>
  /** Pools that were full when they were last asked, and where nothing has become free since. */
  readonly exhausted: ReadonlySet<string>
}

export interface TurnOver {
  /** retry: a pool did not serve; nothing was decided. */
  readonly kind: "done" | "retry"
  readonly holding: ServiceAssignment | undefined
  /** No pool holds an address for this Service, except those in `holding`. */
  readonly certain: boolean
  /** The Service released something that others may wait for: an address, a port on an address, or its sharing key. */
  readonly freed: boolean
  readonly verdict: AllocationVerdict | undefined
}

/** To the writer. */
export type WriterMessage =
  /** What status and annotation should be, against these facts. Replaces what was wanted before. */
  | { readonly kind: "desire"; readonly service: ServiceFacts; readonly want: Want }
  /** The watch shows what was written, or something else altogether. No write is outstanding. */
  | { readonly kind: "settled"; readonly key: ServiceKey }
  | { readonly kind: "intent"; readonly key: ServiceKey; readonly replyTo: ActorRef<Intent | undefined> }
  | { readonly kind: "event"; readonly event: ServiceEvent }
  | { readonly kind: "pool-status"; readonly status: PoolStatus }
  | { readonly kind: "configuration-report"; readonly condition: ConfigurationCondition }
  | { readonly kind: "metrics"; readonly replyTo: ActorRef<WriterMetrics> }

export interface WriterMetrics {
  /** Of statuses of Services. A conflict is an error too: the decision is made again. */
  readonly writing: WorkCounts
  readonly workers: number
}

/** To the allocator, beside the cluster's facts. */
export type AllocatorMessage =
  | ApiMessage
  | { readonly kind: "metrics"; readonly replyTo: ActorRef<AllocatorMetrics> }
  | { readonly kind: "explain"; readonly key: ServiceKey; readonly replyTo: ActorRef<Explanation | undefined> }

/** From pools, Services and the allocator itself. */
export type AllocatorInternal =
  | { readonly kind: "pool-up"; readonly pool: string; readonly incarnation: ActorRef<PoolMessage> }
  | { readonly kind: "pool-counters"; readonly pool: string; readonly counters: PoolCounters }
  | { readonly kind: "service-up"; readonly key: ServiceKey }
  | {
      readonly kind: "turn-over"
      readonly key: ServiceKey
      readonly outcome: TurnOver | undefined
      readonly timedOut: boolean
    }
  | { readonly kind: "retry" }
  | { readonly kind: "pool-statuses-due" }
  | { readonly kind: "pool-wait-over" | "retention-due" | "probe-timeout" | "probe-expiry" }
  | { readonly kind: "probe-results"; readonly data: ConfigMapData }
  /** A ConfigMap request has completed, or a watched ConfigMap has changed. */
  | { readonly kind: "wake" }

export type AllocatorContext = Context<AllocatorMessage | AllocatorInternal>

export interface AllocatorMetrics {
  /** In name order. `metallb_allocator_addresses_total` is `total`, `…_in_use_total` is `inUse`. */
  readonly pools: readonly {
    readonly pool: string
    readonly total: bigint
    readonly inUse: bigint
    readonly counters: PoolCounters
    /** How many Services have addresses of it. */
    readonly services: number
  }[]
  readonly services: Readonly<Record<ServiceOutcome["state"] | "undecided", number>>
  /** The addresses that Services have now, each with its Service. */
  readonly addresses: readonly { readonly service: ServiceKey; readonly ip: string }[]
  /** How often a Service was looked at, since the allocator started. */
  readonly turns: number
  /** `addresses` counts released addresses that are still retained. */
  readonly retention: { readonly addresses: number; readonly evictions: number; readonly errors: number }
  /** Completed address probes by result. */
  readonly probes: Readonly<Record<string, number>>
  readonly deciding: WorkCounts
  readonly configuring: WorkCounts
  /** What the cluster told: of a Service, or of the configuration as a whole. */
  readonly updates: number
  /** Of these, after how many a Service was without the addresses that it should have. */
  readonly updateErrors: number
  readonly configuration: {
    /** One was valid once. */
    readonly loaded: boolean
    /** The latest configuration is invalid, and an older one is in force. */
    readonly stale: boolean
    readonly faults: readonly ConfigurationFault[]
  }
  /** Every Service has been looked at once, or the configuration is invalid and none can be. */
  readonly ready: boolean
}

/** The latest decision about one Service, without what every pool said, and the facts it was made on. */
export interface Explanation {
  readonly service: ServiceFacts
  readonly holding: Holding | undefined
  readonly verdict: AllocationVerdict | undefined
}
