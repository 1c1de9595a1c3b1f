import type { ServiceKey } from "../../config/facts.ts"
import type { WorkResult } from "../../common/work-meter.ts"
import type { Context } from "../../supervision/actor.ts"
import { type AllocatorState, becomesDue, inOrder, type ServiceEntry } from "./allocator-state.ts"
import { forgetExhausted, learnExhausted } from "./exhausted.ts"
import type { AllocatorInternal, AllocatorMessage, ServiceMessage, TurnOver } from "./messages.ts"
import type { AllocationVerdict } from "../../decisions/allocation/outcome.ts"
import type { AllocationHints } from "../../decisions/allocation/reservations.ts"
import { findPendingProbe } from "../../decisions/allocation/reasons.ts"
import { parseIp } from "../../protocols/ip.ts"

/*
 * One Service looks at itself at a time. That makes the outcome independent of chance, and it lets every Service claim
 * what it holds before any is given something new: after a start, after a change of pools, and after a pool has died.
 */

type Self = Context<AllocatorMessage | AllocatorInternal>

const turnMs = 60_000
const retryMs = 100

/**
 * All whom these pools concern claim what they hold, then they are decided on. Whoever has what it wants from another
 * pool is left alone: pools do not overlap, so nothing of this can reach it.
 */
export function beginPass(state: AllocatorState, changed: ReadonlySet<string> | "everything"): void {
  const concerned = state.services.entries().filter(([key, { last }]) => {
    if (changed === "everything" || state.adopting.has(key) || state.turn?.key === key) return true
    return state.absent.has(key) || state.stalled.has(key) || !isSettled(last, changed)
  })
  const keys = inOrder(concerned)
  forgetExhausted(state)
  state.phase = "adopting"
  state.adopting = new Set(keys)
  const queued = [...state.converging]
  state.converging.clear()
  for (const key of [...keys, ...queued]) becomesDue(state, key)
  state.absent.clear()
  state.stalled.clear()
}

function isSettled(last: TurnOver | undefined, changed: ReadonlySet<string>): boolean {
  const decision = last?.verdict?.decision
  if (last?.kind !== "done" || !last.certain || decision === undefined) return false
  if (decision.state === "not-wanted") return true
  return (
    decision.state === "assigned" &&
    !decision.waitingForRelease &&
    last.holding !== undefined &&
    changed.isDisjointFrom(last.holding.byPool)
  )
}

export function nextTurn(state: AllocatorState, context: Self): void {
  const { turn, synced, snapshot, pools, poolsUp } = state
  if (turn !== undefined || !synced || snapshot === undefined || !poolsUp || state.retentionSync?.isLoaded === false)
    return
  if (state.phase === "adopting") {
    const [key] = state.adopting
    if (key !== undefined) return give(state, key, "adopt", context)
    if ([...state.absent.values()].includes("adopt")) return // what they hold is not known yet
    state.phase = "serving"
    state.reservations.markAllChanged()
    // The retained addresses, which affect the order, may have been loaded after these Services were queued.
    for (const key of Array.from(state.converging)) becomesDue(state, key)
    for (const { incarnation } of pools.values()) if (incarnation) context.send(incarnation, { kind: "serve" })
  }
  for (const key of state.converging) if (!deferForPool(state, key)) return give(state, key, "converge", context)
  sendReservations(state, context)
  if (state.absent.size + state.stalled.size > 0 || state.ready) return
  state.ready = true
  context.log.info("initial sync complete", { services: state.services.size })
}

/** Takes a Service off the queue if the pool of its retained address may be about to be created. */
function deferForPool(state: AllocatorState, key: ServiceKey): boolean {
  const { waitingForPool, reservations, directory } = state
  const facts = state.services.get(key)?.facts
  if (!waitingForPool || !facts || !reservations.isRetainedPoolMissing(facts, directory.definitions)) return false
  state.converging.delete(key)
  waitingForPool.add(key)
  return true
}

function sendReservations({ reservations: all, directory }: AllocatorState, context: Self): void {
  for (const [name, reservations] of all.takeChanges(directory.definitions)) {
    const pool = directory.refs.get(name)
    if (pool !== undefined) context.send(pool, { kind: "reserve", reservations })
  }
}

/** Lets the addresses that a Service may release now be assigned again without a probe. */
export function exemptFromProbe({ probes, directory }: AllocatorState, { last }: ServiceEntry): void {
  for (const [pool, addresses] of last?.holding?.byPool ?? [])
    if (directory.definitions.get(pool)?.probeBeforeAssign) for (const address of addresses) probes?.exempt(address)
}

/** Brings the pools' reservations up to date, and returns the hints for the Service's decision. */
function prepareDecision(state: AllocatorState, entry: ServiceEntry, context: Self): AllocationHints {
  const { reservations, probes } = state
  const { facts } = entry
  state.deciding.begin(facts.key)
  exemptFromProbe(state, entry)
  sendReservations(state, context)
  const hints = reservations.hintsFor(facts)
  return probes ? { ...hints, probing: probes.takeTimeout(facts.key) ? "timed-out" : "required" } : hints
}

function give(state: AllocatorState, key: ServiceKey, what: ServiceMessage["what"], context: Self): void {
  const queue = what === "adopt" ? state.adopting : state.converging
  queue.delete(key)
  const entry = state.services.get(key)
  if (entry === undefined) {
    state.deciding.drop(key)
    return nextTurn(state, context)
  }
  const hints = what === "converge" ? prepareDecision(state, entry, context) : {}
  state.turn = { key, what, mayHaveChanged: false }
  state.turns++
  const { directory: pools } = state
  const first = !entry.begun
  entry.begun = true
  const asked = context.ask<ServiceMessage, TurnOver>(
    entry.ref,
    (replyTo) => ({ kind: "turn", what, service: entry.facts, pools, hints, first, replyTo }),
    turnMs,
  )
  void asked.then((answer) => {
    const outcome = answer.ok ? answer.value : undefined
    const timedOut = !answer.ok && answer.error.kind === "timeout"
    context.send(context.self, { kind: "turn-over", key, outcome, timedOut })
  })
}

/** What the turn has come to. */
export function turnOver(
  state: AllocatorState,
  { key, outcome, timedOut }: Extract<AllocatorInternal, { kind: "turn-over" }>,
  context: Self,
): void {
  const { what, mayHaveChanged } = state.turn ?? { what: "converge", mayHaveChanged: true }
  state.turn = undefined
  if (what === "converge") state.deciding.end(key, resultOf(outcome))
  const entry = state.services.get(key)
  if (entry === undefined) return
  if (outcome === undefined) {
    // It may have been granted something before it died, and it may have let go of something.
    forgetExhausted(state)
    if (entry.last !== undefined) entry.last = { ...entry.last, certain: false }
    if (!timedOut) state.absent.set(key, what)
    else if (what === "adopt") state.adopting.add(key)
    else becomesDue(state, key)
    return
  }
  if (outcome.verdict !== undefined) recordVerdict(state, entry, outcome.verdict, context)
  entry.last = { ...outcome, verdict: inShort(outcome.verdict) ?? entry.last?.verdict }
  if (entry.last.verdict?.decision.waitingForRelease) {
    state.waitingForRelease.add(key)
    if (mayHaveChanged) becomesDue(state, key) // it was not among those who were woken
  } else state.waitingForRelease.delete(key)
  // A pool that was not there for a claim brings a new pass when it is.
  if (what === "converge" && outcome.kind === "retry") {
    state.stalled.add(key)
    context.timers.set("retry", retryMs, { kind: "retry" })
  }
  learnExhausted(state, outcome.verdict?.because ?? [], mayHaveChanged)
  if (outcome.freed) cameFree(state)
}

function recordVerdict(
  state: AllocatorState,
  entry: ServiceEntry,
  { decision, because }: AllocationVerdict,
  context: Self,
): void {
  const addresses = decision.ingress.flatMap((ip) => parseIp(ip) ?? [])
  state.reservations.retention.update(
    entry.facts,
    addresses,
    state.directory.definitions,
    context.environment.clock.wallMs(),
  )
  const pendingProbe = findPendingProbe(because)
  state.probes?.setWaiting(entry.facts.key, pendingProbe)
  if (pendingProbe !== undefined) return
  if (entry.told && decision.state === "waiting") state.updateErrors++
  entry.told = false
}

/** Without what every pool said: a thousand pools and ten thousand Services would be a gigabyte of it. */
function inShort(verdict: AllocationVerdict | undefined): AllocationVerdict | undefined {
  return verdict && { ...verdict, because: verdict.because.filter(({ kind }) => kind !== "pool-passed-over") }
}

/** In this pool, or it is not known where. Those who could not be given what they should have look again. */
export function cameFree(state: AllocatorState, pool?: string): void {
  forgetExhausted(state, pool)
  for (const key of [...state.waitingForRelease].sort()) becomesDue(state, key)
}

/** Its actor is there again. */
export function goOn(state: AllocatorState, key: ServiceKey): void {
  const what = state.absent.get(key)
  state.absent.delete(key)
  if (what === "adopt") state.adopting.add(key)
  if (what === "converge") becomesDue(state, key)
}

/** Its actor died, or a pool did not serve it: it is tried again. */
function resultOf(outcome: TurnOver | undefined): WorkResult {
  if (outcome === undefined) return "error"
  return outcome.kind === "retry" ? "requeue_after" : "success"
}
