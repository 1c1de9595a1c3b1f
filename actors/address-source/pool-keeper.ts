import { isDeepStrictEqual } from "node:util"
import { computeBackoffMs } from "../../common/backoff.ts"
import { setOrDelete } from "../../common/collections.ts"
import { parseAddressRecords } from "../../config/address-records.ts"
import {
  decodeReport,
  decodeRequests,
  reportKeyPrefix,
  type SourceRequest,
} from "../../config/address-source/exchange.ts"
import { compileSource, type SourceObject, type SourceStatus } from "../../config/address-source/source.ts"
import { sourceLabel } from "../../config/pools.ts"
import type { SourceStore, StoredPool } from "../../config/address-source/store.ts"
import type { ClusterApi } from "../../config/cluster-api.ts"
import type { ConfigMapData, ConfigMapStore } from "../../config/config-map-store.ts"
import type { ConfigResources, ParsedService, ServiceKey } from "../../config/objects.ts"
import { sourceDefaults } from "../../config/resources/address-source.ts"
import { selectorsAllow } from "../../config/selector.ts"
import type { SourceInput, SourceTimers } from "../../decisions/address-source/input.ts"
import { hasNewerRecord, planSource, type SourcePlan } from "../../decisions/address-source/plan.ts"
import { buildConditions, type SourceReason } from "../../decisions/address-source/reasons.ts"
import { findConfiguredAddresses } from "../../decisions/allocation/addresses-in-use.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"

export interface PoolKeeperConfig {
  readonly api: Pick<ClusterApi, "watch" | "recordEvent">
  readonly store: SourceStore
  /** The ConfigMap that is shared with the speakers. */
  readonly exchange: ConfigMapStore
  /** The ConfigMap with the retained addresses. */
  readonly retention: ConfigMapStore
  readonly loadBalancerClass: string
  readonly isLeader: () => boolean
}

export interface SourceMetrics {
  readonly name: string
  readonly status: SourceStatus
  /** How many more leases `spec.dhcp.maximum` allows. Absent without DHCP. */
  readonly unleased?: number | undefined
}

export type PoolKeeperMessage =
  | { readonly kind: "metrics"; readonly replyTo: ActorRef<readonly SourceMetrics[]> }
  | { readonly kind: "changed"; readonly change: Partial<Watched> }
  | { readonly kind: "due" }
  | { readonly kind: "done"; readonly error: string | undefined }

type Context = ActorContext<PoolKeeperMessage>

interface Watched {
  resources?: ConfigResources
  isSynced: boolean
  sourceCount: number
  /** True while the speakers are asked for something. The source may have been deleted before this controller started. */
  hasRequests: boolean
}

interface KeeperState extends Watched {
  readonly config: PoolKeeperConfig
  readonly watches: { stop(): unknown }[]
  readonly services: Map<ServiceKey, ParsedService>
  /** Of all Services, whatever their type. */
  readonly clusterIps: Map<ServiceKey, readonly string[]>
  /** By source: the timers of its last plan, and the pool that was last written. */
  memory: ReadonlyMap<string, SourceMemory>
  metrics: readonly SourceMetrics[]
  phase: Phase
  /** How many passes in a row have failed. */
  failures: number
}

/** A pass brings all sources up to date. Only one runs at a time. */
type Phase =
  /** No pass is due soon, so a change schedules one. */
  | "idle"
  /** A pass is due soon, and will see any change until then. */
  | "scheduled"
  /** A pass runs, and nothing has changed since it began. */
  | "running"
  /** A pass runs, but has missed a change, so another one follows. */
  | "outdated"

interface SourceMemory {
  timers?: SourceTimers
  written?: StoredPool
}

const debounceMs = 100
/** Leases expire, and surplus ones are released, without an event. */
const resyncMs = 30_000
const leaderPollMs = 1_000
const movePollMs = 2_000
/** From this many failures in a row, the backoff is long, so a change no longer waits for it. */
const longBackoffFailures = 4

/** Keeps the pool and the status of each AddressSource up to date, and tells the speakers what to ask for. */
export const poolKeeperActor: Actor<PoolKeeperConfig, KeeperState, PoolKeeperMessage> = {
  kind: "pool-keeper",
  start(config, context) {
    const state: KeeperState = {
      config,
      watches: [],
      services: new Map(),
      clusterIps: new Map(),
      memory: new Map(),
      metrics: [],
      isSynced: false,
      sourceCount: 0,
      hasRequests: false,
      phase: "idle",
      failures: 0,
    }

    const notify = (change: Partial<Watched> = {}) => context.send(context.self, { kind: "changed", change })
    const onService = (key: ServiceKey, service: ParsedService | undefined) => {
      const isManaged =
        service?.type === "LoadBalancer" && (service.loadBalancerClass ?? "") === config.loadBalancerClass
      if (state.sourceCount > 0 && (isManaged || state.services.has(key))) notify()
      setOrDelete(state.services, key, isManaged ? service : undefined)
      setOrDelete(state.clusterIps, key, service?.clusterIPs)
    }

    state.watches.push(
      config.store.watch((sourceCount) => notify({ sourceCount })),
      config.exchange.watch((stored) => notify({ hasRequests: (stored?.data["requests"] ?? "[]") !== "[]" })),
      config.api.watch(
        { services: true, configuration: true },
        {
          service: onService,
          configuration: (resources) => notify({ resources }),
          synced: () => notify({ isSynced: true }),
        },
      ),
    )
    return state
  },

  receive(state, message, context) {
    const schedule = (delayMs: number) => context.timers.set("pass", delayMs, { kind: "due" })
    switch (message.kind) {
      case "metrics":
        context.send(message.replyTo, state.config.isLeader() ? state.metrics : [])
        break
      case "changed":
        Object.assign(state, message.change)
        if (state.phase === "idle") schedule(debounceMs)
        state.phase = state.phase === "idle" || state.phase === "scheduled" ? "scheduled" : "outdated"
        break
      case "due": {
        const { resources, isSynced, sourceCount, hasRequests, memory, config } = state
        state.phase = "idle"
        if (!isSynced || resources === undefined || (sourceCount + memory.size === 0 && !hasRequests)) break

        if (!config.isLeader()) {
          Object.assign(state, { memory: new Map(), metrics: [] })
          schedule(leaderPollMs)
          break
        }

        state.phase = "running"
        void syncSources(state, resources, context)
          .catch(String)
          .then((error) => context.send(context.self, { kind: "done", error }))
        break
      }
      case "done": {
        const { error } = message
        if (error !== undefined && error !== "conflict" && state.failures === 0)
          context.log.warn("cannot update the AddressSources. Their pools stay as they are", { error })
        state.failures = error === undefined ? 0 : state.failures + 1

        const isDirty = error !== undefined || state.phase === "outdated"
        state.phase = isDirty && state.failures < longBackoffFailures ? "scheduled" : "idle"
        const restMs = state.memory.values().some(({ timers }) => timers?.move?.isDelayed) ? movePollMs : resyncMs
        schedule(isDirty ? computeBackoffMs({ minMs: debounceMs, maxMs: resyncMs }, state.failures) : restMs)
        break
      }
      default:
        message satisfies never
    }
    return state
  },
  async stop({ watches }) {
    await Promise.all(watches.map(async (watch) => watch.stop()))
  },
}

/** Returns the first error, if a request failed. */
async function syncSources(
  state: KeeperState,
  resources: ConfigResources,
  context: Context,
): Promise<string | undefined> {
  const { store, exchange, retention } = state.config
  const [objects, shared, records] = await Promise.all([store.read(), exchange.read(), retention.read()])
  if (!objects.ok) return objects.error
  if (!shared.ok) return shared.error
  if (!records.ok) return records.error

  const { sources, pools, clusterId, namespace } = objects.value
  const data = shared.value?.data ?? {}
  const retained = parseAddressRecords(records.value?.data["assignments"] ?? "").records.values()
  const pass: Pass = {
    data,
    resources,
    errors: [],
    pools,
    clusterId,
    namespace,
    services: [...state.services.values()].sort((a, b) => (a.key < b.key ? -1 : 1)),
    retained: [...retained].flatMap(({ addresses }) => addresses),
    hosts: [...findConfiguredAddresses(resources).keys()].sort(),
    clusterIps: new Set([...state.clusterIps.values()].flat()),
  }

  state.memory = new Map(sources.map(({ name }) => [name, state.memory.get(name) ?? {}]))
  const results = []
  for (const source of sources) results.push(await syncSource(state, source, pass, context))
  state.metrics = results

  const requests = JSON.stringify(results.flatMap(({ request }) => request ?? []))
  const orphans = Object.keys(data).filter(
    (key) => key.startsWith(reportKeyPrefix) && !state.memory.has(key.slice(reportKeyPrefix.length)),
  )
  const writes = [
    requests === data["requests"] ? undefined : await exchange.apply({ requests }),
    orphans.length === 0 ? undefined : await exchange.patch(Object.fromEntries(orphans.map((key) => [key, null]))),
  ]
  return [...pass.errors, ...writes.flatMap((write) => (write?.ok === false ? write.error : []))][0]
}

interface Pass extends Pick<SourceInput, "clusterId" | "namespace" | "services" | "retained" | "hosts" | "clusterIps"> {
  readonly data: ConfigMapData
  readonly resources: ConfigResources
  readonly errors: string[]
  pools: readonly StoredPool[]
}

async function syncSource(
  state: KeeperState,
  object: SourceObject,
  pass: Pass,
  context: Context,
): Promise<SourceMetrics & { readonly request: SourceRequest | undefined }> {
  const { name, status: before } = object
  const { clock } = context.environment
  const report = decodeReport(pass.data, name)
  const source = compileSource(object, pass.resources.namespaces)
  const finish = async (request: SourceRequest | undefined, fields: SourceStatus, reasons: readonly SourceReason[]) => {
    const status = { ...fields, conditions: buildConditions(reasons, report, { ...before, ...fields }, clock.wallMs()) }
    const written = isDeepStrictEqual(status, before) ? undefined : await state.config.store.writeStatus(name, status)
    if (written?.ok === false) pass.errors.push(written.error)
    const dhcp = source.ok ? source.value.spec.dhcp : undefined
    const unleased = dhcp && Math.max(0, (dhcp.maximum ?? sourceDefaults.maximum) - (status.leases?.length ?? 0))
    return { name, request, status, unleased }
  }
  // While the pool cannot follow, the speaker goes on renewing what it has.
  const lastRequest = decodeRequests(pass.data).find((request) => request.name === name)
  if (!source.ok) {
    const error = source.error.map(({ path, text }) => `${path}: ${text}`).join("; ")
    return finish(lastRequest, before, [{ kind: "invalid", error }])
  }
  const stored = pass.pools.find((pool) => pool.name === name)
  if (stored !== undefined && stored.labels[sourceLabel] !== name)
    return finish(lastRequest, before, [{ kind: "foreign-pool" }])
  if (hasNewerRecord(stored)) return finish(lastRequest, before, [{ kind: "newer-record" }])

  const memory = state.memory.get(name) ?? {}
  const { decision: plan, reasons } = planSource({
    ...pass,
    source: source.value,
    status: before,
    report,
    lastRequest,
    nodes: pass.resources.nodes.filter(({ labels }) => selectorsAllow(source.value.spec.nodeSelectors ?? [], labels)),
    timers: memory.timers ?? {},
    nowMs: clock.monotonicMs(),
  })
  memory.timers = plan.timers
  const { pool } = plan
  if (pool !== undefined && !isCurrent(pool, stored, memory.written)) {
    const written = await state.config.store.writePool(pool)
    if (!written.ok) {
      pass.errors.push(written.error)
      if (written.error === "conflict")
        return { name, status: before, ...state.metrics.find((old) => old.name === name), request: lastRequest }
      return finish(lastRequest, before, [{ kind: "pool-rejected", error: written.error }, ...reasons])
    }
    memory.written = pool
    pass.pools = [...pass.pools.filter((other) => other !== stored), pool]
    if (!isDeepStrictEqual(pool.spec.addresses, stored?.spec.addresses))
      context.log.info("updated the pool of an AddressSource", { pool: name, addresses: pool.spec.addresses })
    recordMoves(state, plan, pass)
  }
  return finish(plan.request, plan.status, reasons)
}

/** The stored pool may have more fields: defaults, and labels of others. Only `written` shows that a field of ours must go. */
function isCurrent(wanted: StoredPool, stored: StoredPool | undefined, written: StoredPool | undefined): boolean {
  return (["labels", "annotations", "spec"] as const).every(
    (part) =>
      isDeepStrictEqual(wanted[part], written?.[part]) &&
      isDeepStrictEqual({ ...stored?.[part], ...wanted[part] }, stored?.[part]),
  )
}

function recordMoves({ config }: KeeperState, { moves }: SourcePlan, { services }: Pass): void {
  for (const { from, to } of moves)
    for (const { key, uid } of services.filter(({ ingress }) => ingress.some(({ ip }) => ip === from))) {
      const message = `The DHCP server has replaced ${from} with ${to}`
      config.api.recordEvent({
        key,
        uid,
        type: "Warning",
        reason: "LeaseMoved",
        message,
        component: "metallb-controller",
      })
    }
}
