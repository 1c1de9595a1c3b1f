import type { ConfigurationCondition } from "../../config/cluster-api.ts"
import type { ConfigurationFault } from "../../config/fault.ts"
import type { ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { Pool } from "../../config/snapshot.ts"
import { type WorkMeter, workMeter } from "../../common/work-meter.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { HistoryCommand } from "../history/messages.ts"
import { ingressOf } from "../../decisions/allocation/intent.ts"
import type {
  PoolDirectory,
  PoolMessage,
  ServiceMessage,
  TurnOver,
  WriterMessage,
  AllocatorContext,
} from "./messages.ts"
import type { PoolCounters } from "../../decisions/allocation/pool-allocator.ts"
import type { ConfigMapStore } from "../../config/config-map-store.ts"
import { ReconcileQueue } from "../../decisions/allocation/reconcile-queue.ts"
import { Reservations } from "../../decisions/allocation/reservations.ts"
import { ProbeCoordinator } from "./probe-coordinator.ts"
import type { RetentionSync } from "./retention-sync.ts"

export interface AllocatorConfig {
  readonly writer: ActorRef<WriterMessage>
  /** Absent: nobody writes down what happened. */
  readonly history?: ActorRef<HistoryCommand>
  /** Only Services of this class are ours; empty: those without a class. */
  readonly loadBalancerClass: string
  readonly namespace: string
  /** How long and where released addresses are retained. Absent: they are not. */
  readonly retention?: { readonly durationMs: number; readonly store: ConfigMapStore }
  /** The channel to the speakers for `troupe.dev/probe-before-assign`. Absent: addresses are not probed. */
  readonly probeStore?: ConfigMapStore
}

export interface PoolEntry {
  readonly pool: Pool
  readonly ref: ActorRef<PoolMessage>
  /** Undefined until it has started once. */
  incarnation: ActorRef<PoolMessage> | undefined
  counters: PoolCounters | undefined
}

export interface ServiceEntry {
  facts: ServiceFacts
  readonly ref: ActorRef<ServiceMessage>
  last: TurnOver | undefined
  /** The Service has had its first turn. */
  begun: boolean
  /** The Service has changed, and nothing has been decided on the change yet. */
  told: boolean
  /** The Service was deleted during its turn. Its actor stops when the turn is over. */
  leaving: boolean
}

interface Turn {
  readonly key: ServiceKey
  readonly what: ServiceMessage["what"]
  /** During this turn another Service released something. */
  mayHaveChanged: boolean
}

export interface AllocatorState {
  readonly config: AllocatorConfig
  readonly pools: Map<string, PoolEntry>
  directory: PoolDirectory
  /** Every pool has started once. */
  poolsUp: boolean
  /** Their counters are to be written into their status. */
  readonly poolStatusesDue: Set<string>
  readonly services: Map<ServiceKey, ServiceEntry>
  /** Retry these when an address, port or sharing key is released. */
  readonly waitingForRelease: Set<ServiceKey>
  /** The cluster has told everything there is. */
  synced: boolean
  /** The pools in force; undefined until a configuration was valid. */
  snapshot: ReadonlyMap<string, Pool> | undefined
  /** Errors of the latest configuration. If there are any, an older configuration is in force. */
  faults: readonly ConfigurationFault[]
  reported: ConfigurationCondition | undefined
  /** adopting: Services claim what they hold. serving: they are decided on, one after the other. */
  phase: "adopting" | "serving"
  /** Still to claim, in this order. */
  adopting: Set<ServiceKey>
  /** Still to be decided on, in this order. */
  readonly converging: ReconcileQueue
  readonly reservations: Reservations
  /** Undefined until the initial list is complete, and without a store. */
  retentionSync: RetentionSync | undefined
  readonly probes: ProbeCoordinator | undefined
  /** Services that wait for the pool of their retained address. Defined only shortly after a pool was created. */
  waitingForPool: Set<ServiceKey> | undefined
  /**
   * The actor of the Service died during its turn. The value says what the turn was for; the Service gets it again when
   * the actor is back.
   */
  readonly absent: Map<ServiceKey, ServiceMessage["what"]>
  /** A pool did not answer the Service, because it was restarting. The Service tries again a little later. */
  readonly stalled: Set<ServiceKey>
  turn: Turn | undefined
  turns: number
  /** Decisions: how long Services wait for them, and how long they take. */
  readonly deciding: WorkMeter
  /** Compiling the configuration. */
  readonly configuring: WorkMeter
  /**
   * How often the cluster told of a Service or of the configuration, and how many of the decisions left a Service
   * without an address.
   */
  updates: number
  updateErrors: number
  /** The first pass over all Services is over. */
  ready: boolean
}

export function beginning(config: AllocatorConfig, context: AllocatorContext): AllocatorState {
  const { clock } = context.environment
  const reservations = new Reservations(config.retention?.durationMs ?? 0)
  return {
    config,
    reservations,
    retentionSync: undefined,
    probes: config.probeStore && new ProbeCoordinator(config.probeStore, reservations, context),
    waitingForPool: undefined,
    pools: new Map(),
    directory: { definitions: new Map(), refs: new Map(), exhausted: new Set() },
    poolsUp: true,
    poolStatusesDue: new Set(),
    services: new Map(),
    waitingForRelease: new Set(),
    synced: false,
    snapshot: undefined,
    faults: [],
    reported: undefined,
    phase: "adopting",
    adopting: new Set(),
    converging: new ReconcileQueue(reservations.retention),
    absent: new Map(),
    stalled: new Set(),
    turn: undefined,
    turns: 0,
    deciding: workMeter(() => clock.monotonicMs()),
    configuring: workMeter(() => clock.monotonicMs()),
    updates: 0,
    updateErrors: 0,
    ready: false,
  }
}

/**
 * Services with more addresses come first, then by name. So if two Services claim one address, always the same one gets
 * it.
 */
export const inOrder = (
  services: Iterable<readonly [ServiceKey, Pick<ServiceEntry, "facts"> & { readonly last: Held | undefined }]>,
): ServiceKey[] =>
  Array.from(services, ([key, { facts, last }]) => ({
    key,
    count: last?.holding?.addresses.length ?? ingressOf(facts).length,
  }))
    .sort((a, b) => b.count - a.count || (a.key < b.key ? -1 : 1))
    .map(({ key }) => key)

type Held = Pick<TurnOver, "holding">

/** The Service has to be decided on. */
export function becomesDue(state: AllocatorState, key: ServiceKey): void {
  const entry = state.services.get(key)
  if (entry === undefined) return
  state.converging.add(entry.facts)
  state.deciding.add(key)
}
