import type { ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { Actor, Context } from "../../supervision/actor.ts"
import { type AllocatorConfig, type AllocatorState, becomesDue, beginning } from "./allocator-state.ts"
import { addressAssigned } from "../../decisions/allocation/condition.ts"
import type { AllocatorInternal, AllocatorMessage } from "./messages.ts"
import { inUse, metricsOf, statusOf } from "./metrics.ts"
import { allUp, configure } from "./pool-set.ts"
import { poolAnnotation } from "../../decisions/allocation/request.ts"
import { serviceActor } from "./service.ts"
import { beginPass, cameFree, goOn, nextTurn, turnOver, exemptFromProbe } from "./turns.ts"
import { RetentionSync } from "./retention-sync.ts"
import { findServiceUses } from "../../decisions/allocation/known-uses.ts"
import type { ConfigMapData } from "../../config/config-map-store.ts"

type Message = AllocatorMessage | AllocatorInternal

/** A pool's status follows its counters this much later: a burst of assignments is one write. */
const statusEveryMs = 1_000
type Self = Context<Message>

/**
 * Hears the facts of the cluster, keeps an actor for each pool and each Service, and gives the Services their turns.
 */
export const allocatorActor: Actor<AllocatorConfig, AllocatorState, Message> = {
  kind: "allocator",
  supervision: {
    strategy: "one_for_one",
    // One supervisor for thousands of Services: a few of them in trouble must not take the others down.
    intensity: { restarts: 1_000, withinMs: 60_000 },
    backoff: { minMs: 20, maxMs: 10_000, jitter: 0.2 },
  },
  start: beginning,
  receive(state, message, context) {
    hear(state, message, context)
    nextTurn(state, context)
    state.retentionSync?.schedule(state.ready)
    state.probes?.advance()
    return state
  },
  async stop({ retentionSync, probes }) {
    await Promise.all([retentionSync?.stop(), probes?.stop()])
  },
}

function hear(state: AllocatorState, message: Message, context: Self): void {
  switch (message.kind) {
    case "service":
      state.updates++
      return serviceIs(state, message.key, message.service, context)
    case "configuration":
      state.updates++
      state.configuring.begin(message.kind)
      configure(state, message.facts, context)
      return state.configuring.end(message.kind, "success")
    case "synced":
      return onSynced(state, message.services, context)
    case "retention-due":
      return state.retentionSync?.sync()
    case "pool-wait-over":
      for (const key of state.waitingForPool ?? []) becomesDue(state, key)
      state.waitingForPool = undefined
      return
    case "probe-results":
      return onProbeResults(state, message.data, context)
    case "probe-timeout":
      return onProbeResults(state, "timeout", context)
    case "probe-expiry":
      return state.turn === undefined && state.probes?.expire() ? cameFree(state) : undefined
    case "wake":
      return
    case "connection": {
      const { connected, reason } = message
      if (connected) context.log.info("connected to the API server", { reason })
      else context.log.warn("the API server is unreachable; existing assignments are kept", { reason })
      return
    }
    case "pool-up": {
      const pool = state.pools.get(message.pool)
      if (pool === undefined) return
      const again = pool.incarnation !== undefined
      pool.incarnation = message.incarnation
      state.poolsUp = allUp(state)
      // A pool that starts for the first time needs no new pass: the one that its configuration has begun waits for it.
      return again ? beginPass(state, new Set([message.pool])) : undefined
    }
    case "pool-counters": {
      const pool = state.pools.get(message.pool)
      if (pool === undefined) return
      // Whatever the reason: another Service may wait for an address that became free.
      if (pool.counters && inUse(message.counters) < inUse(pool.counters)) cameFree(state, message.pool)
      pool.counters = message.counters
      if (state.poolStatusesDue.size === 0)
        context.timers.set("pool-statuses", statusEveryMs, { kind: "pool-statuses-due" })
      state.poolStatusesDue.add(message.pool)
      return
    }
    case "service-up":
      return goOn(state, message.key)
    case "turn-over":
      turnOver(state, message, context)
      return afterTurn(state, message.key, context)
    case "retry":
      for (const key of state.stalled) becomesDue(state, key)
      return state.stalled.clear()
    case "pool-statuses-due":
      return writePoolStatuses(state, context)
    case "metrics":
      return context.send(message.replyTo, metricsOf(state))
    case "explain": {
      const entry = state.services.get(message.key)
      const last = entry?.last
      const { holding, verdict } = last ?? { holding: undefined, verdict: undefined }
      return context.send(message.replyTo, entry && { service: entry.facts, holding, verdict })
    }
    case "endpoints":
    case "node":
    case "speaker-pods":
    case "service-reports":
    case "silent-nodes":
      return // not watched here
    default:
      return message satisfies never
  }
}

function onSynced(state: AllocatorState, existing: ReadonlySet<ServiceKey>, context: Self): void {
  const { services, reservations, config } = state
  for (const key of services.keys()) if (!existing.has(key)) leave(state, key, context)
  reservations.pruneKnownUses(existing)
  if (state.synced) return
  state.synced = true
  const hasRunBefore = services.values().some(({ facts }) => facts.conditions?.[addressAssigned] !== undefined)
  state.retentionSync =
    config.retention && new RetentionSync(reservations.retention, config.retention.store, hasRunBefore, context)
  beginPass(state, "everything")
}

function onProbeResults(state: AllocatorState, data: ConfigMapData | "timeout", context: Self): void {
  const { address, mac, services = [] } = state.probes?.evaluate(data) ?? {}
  for (const key of services) becomesDue(state, key)
  // The Event goes to the Service that would have been assigned the address.
  const { key, uid } = state.services.get(services[0] ?? "")?.facts ?? {}
  if (mac === undefined || key === undefined || uid === undefined) return
  const message = `Skipped ${address}: the host with MAC ${mac} answered a probe for it`
  context.log.warn(message, { op: "allocateIPs", service: key, ip: address, mac })
  const event = {
    key,
    uid,
    type: "Warning",
    reason: "AddressSkipped",
    message,
    component: "metallb-controller",
  } as const
  context.send(state.config.writer, { kind: "event", event })
}

/** Not while Services still claim what they hold: the counters would be too low. */
function writePoolStatuses(state: AllocatorState, context: Self): void {
  if (state.phase === "adopting" || !state.poolsUp) {
    context.timers.set("pool-statuses", statusEveryMs, { kind: "pool-statuses-due" })
    return
  }
  for (const name of state.poolStatusesDue) {
    const counters = state.pools.get(name)?.counters
    if (counters) context.send(state.config.writer, { kind: "pool-status", status: statusOf(name, counters) })
  }
  state.poolStatusesDue.clear()
}

function serviceIs(state: AllocatorState, key: ServiceKey, service: ServiceFacts | undefined, context: Self): void {
  const entry = state.services.get(key)
  state.reservations.setKnownUses(key, service && findServiceUses(service, state.config.loadBalancerClass))
  const ours = service !== undefined && (service.loadBalancerClass ?? "") === state.config.loadBalancerClass
  if (!ours) return entry && leave(state, key, context)
  if (entry !== undefined) {
    entry.facts = service
    entry.leaving = false
    entry.told = true
  } else {
    if (!concernsUs(service)) return
    const { writer, history } = state.config
    const config = { key, allocator: context.self, writer, ...(history && { history }) }
    const ref = context.spawn({ id: `services/${key}`, actor: serviceActor, config })
    state.services.set(key, { facts: service, ref, last: undefined, begun: false, told: true, leaving: false })
  }
  becomesDue(state, key)
}

/** A LoadBalancer Service, or one that was a LoadBalancer and still has an address in its status. */
export const concernsUs = ({ type, ingress, annotations, conditions }: ServiceFacts): boolean =>
  type === "LoadBalancer" ||
  ingress.length > 0 ||
  annotations[poolAnnotation] !== undefined ||
  conditions?.[addressAssigned] !== undefined

/**
 * The Service was deleted, or has another class now. During its turn it may still get an address, so then it leaves
 * after the turn.
 */
function leave(state: AllocatorState, key: ServiceKey, context: Self): void {
  const entry = state.services.get(key)
  if (entry === undefined) return
  if (state.turn?.key === key) entry.leaving = true
  else remove(state, key, context)
}

function afterTurn(state: AllocatorState, key: ServiceKey, context: Self): void {
  const entry = state.services.get(key)
  const decision = entry?.last?.verdict?.decision
  const idle = decision?.state === "not-wanted" && !decision.changed && !state.converging.has(key)
  if (entry?.leaving || (entry && idle && !concernsUs(entry.facts))) remove(state, key, context)
}

function remove(state: AllocatorState, key: ServiceKey, context: Self): void {
  const entry = state.services.get(key)
  if (entry === undefined) return
  context.stop(entry.ref)
  state.services.delete(key)
  const { adopting, converging, absent, stalled, waitingForRelease } = state
  for (const keys of [adopting, converging, absent, stalled, waitingForRelease]) keys.delete(key)
  state.deciding.drop(key)
  state.reservations.retention.release(key, context.environment.clock.wallMs())
  state.probes?.setWaiting(key, undefined)
  state.probes?.takeTimeout(key)
  exemptFromProbe(state, entry)
  const { holding, certain = !entry.begun } = entry.last ?? {}
  for (const [name, { ref }] of state.pools)
    if (!certain || holding?.byPool.has(name)) context.send(ref, { kind: "release", key })
  context.send(state.config.writer, { kind: "settled", key })
  context.log.info("service deleted", { event: "serviceDeleted", service: key })
  if (holding !== undefined && state.config.history !== undefined) {
    const atMs = context.environment.clock.wallMs()
    context.send(state.config.history, { kind: "service-gone", atMs, service: key, ips: holding.addresses })
  }
  if (certain) for (const pool of holding?.byPool.keys() ?? []) cameFree(state, pool)
  else cameFree(state)
}
