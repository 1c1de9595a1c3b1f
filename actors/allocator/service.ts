import { quoted } from "../../common/plain-text.ts"
import type { ServiceFacts, ServiceKey } from "../../config/facts.ts"
import { parseIp, type Ip } from "../../protocols/ip.ts"
import type { Actor, Context } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { AllocatedOn, Asked, HistoryCommand } from "../history/messages.ts"
import {
  type BookRequest,
  type PoolAnswer,
  applyGrant,
  type ServiceAssignment,
} from "../../decisions/allocation/allocation-table.ts"
import { converge, wakesOthers } from "../../decisions/allocation/decide.ts"
import { answerOf } from "./exhausted.ts"
import { stackFamilyOf } from "../../decisions/allocation/families.ts"
import { logLinesOf } from "./log-lines.ts"
import {
  type Intent,
  ingressOf,
  isOutstanding,
  isStale,
  wantFrom,
  withIntent,
} from "../../decisions/allocation/intent.ts"
import type {
  AllocatorInternal,
  PoolDirectory,
  PoolMessage,
  PoolReply,
  ServiceMessage,
  TurnOver,
  WriterMessage,
} from "./messages.ts"
import type { AllocationVerdict } from "../../decisions/allocation/outcome.ts"
import type { Holding } from "../../decisions/allocation/pool-allocator.ts"
import { sharingTermsOf } from "../../decisions/allocation/request.ts"
import { findPools } from "../../decisions/allocation/assign.ts"

/** Pools answer from memory; this long means that something is broken. */
const askMs = 10_000

export interface ServiceConfig {
  readonly key: ServiceKey
  readonly allocator: ActorRef<AllocatorInternal>
  readonly writer: ActorRef<WriterMessage>
  /** Absent: nobody writes down what happened. */
  readonly history?: ActorRef<HistoryCommand>
}

interface ServiceState extends ServiceConfig {
  /** What its pool has granted. */
  readonly holding: ServiceAssignment | undefined
  /** False after a start or an unanswered request: some pool may hold something for us that we do not know of. */
  readonly certain: boolean
  /** The writer may have something of ours. */
  readonly outstanding: boolean
}

type Self = Context<ServiceMessage>

/** One Service of type LoadBalancer: asks the pools for its addresses and says what its status should be. */
export const serviceActor: Actor<ServiceConfig, ServiceState, ServiceMessage> = {
  kind: "service",
  start(config, context) {
    context.send(config.allocator, { kind: "service-up", key: config.key })
    return { ...config, holding: undefined, certain: false, outstanding: true }
  },
  async receive(before, turn, context) {
    const state = turn.first ? { ...before, certain: true } : before
    const intent = state.outstanding ? await outstandingIntent(state, turn.service, context) : undefined
    const seen = { facts: turn.service, intent, effective: intent ? withIntent(turn.service, intent) : turn.service }
    const now = turn.what === "adopt" ? adopt : decideAnew
    const [next, over] = await now(state, seen, turn, context)
    context.send(turn.replyTo, over)
    return next
  },
}

/** What is written or about to be, when the facts do not show it yet. */
async function outstandingIntent(state: ServiceState, facts: ServiceFacts, context: Self): Promise<Intent | undefined> {
  const { key, writer } = state
  const asked = await context.ask<WriterMessage, Intent | undefined>(
    writer,
    (replyTo) => ({ kind: "intent", key, replyTo }),
    askMs,
  )
  // Without the writer nobody knows what the status will be. Start again: by then it is back, or all of us are gone.
  if (!asked.ok) throw new Error("the writer does not answer")
  const intent = asked.value
  if (intent === undefined || isOutstanding(intent, facts)) return intent
  context.send(writer, { kind: "settled", key })
  return undefined
}

interface Seen {
  readonly facts: ServiceFacts
  readonly intent: Intent | undefined
  /** The facts as they will be when the intent is visible. */
  readonly effective: ServiceFacts
}
type Turned = readonly [ServiceState, TurnOver]

const over = (kind: TurnOver["kind"], state: ServiceState, verdict?: AllocationVerdict, freed = false): TurnOver => ({
  kind,
  holding: state.holding,
  certain: state.certain,
  freed,
  verdict,
})

/** Claims what we hold, on the terms we hold it; after a start, what the status says. */
async function adopt(state: ServiceState, seen: Seen, { pools }: ServiceMessage, context: Self): Promise<Turned> {
  const wanted = state.holding ?? heldBy(seen.effective)
  const byPool = wanted && findPools(seen.effective, pools.definitions, wanted.addresses)
  if (wanted === undefined || !byPool?.ok) {
    // Nothing that could be kept: what becomes of it is decided when all others have claimed theirs.
    const certain = state.certain && state.holding === undefined
    const next = { ...state, holding: undefined, certain }
    return [next, over("done", next)]
  }
  const { terms } = wanted
  const adopted = new Map<string, readonly Ip[]>()
  for (const [{ name }, addresses] of byPool.value) {
    const reply = await context.ask<PoolMessage, PoolReply>(
      refOf(pools, name),
      (replyTo) => ({ kind: "adopt", terms, addresses, replyTo }),
      askMs,
    )
    if (!reply.ok || reply.value.kind !== "answer" || !reply.value.answer.ok) {
      const next = { ...state, holding: undefined, certain: false }
      return [next, over(reply.ok ? "done" : "retry", next)]
    }
    adopted.set(name, addresses)
  }
  const next = { ...state, holding: { ...wanted, byPool: adopted } }
  return [next, over("done", next)]
}

/** What the status says it holds, as far as it can be read. */
export function heldBy(service: ServiceFacts): Holding | undefined {
  const ingress = ingressOf(service)
  if (service.type !== "LoadBalancer" || !stackFamilyOf(ingress).ok) return undefined
  return { terms: sharingTermsOf(service), addresses: ingress.flatMap((ip) => parseIp(ip) ?? []) }
}

/** Runs the decision, asking the pools as it goes, and acts on what it says. */
async function decideAnew(
  state: ServiceState,
  seen: Seen,
  { pools, hints }: ServiceMessage,
  context: Self,
): Promise<Turned> {
  const deciding = converge(seen.effective, pools.definitions, hints)
  const asked: Asked[] = []
  let now = state
  let step = deciding.next()
  while (step.done !== true) {
    const known = knownAnswer(state, step.value, pools)
    const answered = known ? { state: now, answer: known } : await answer(now, step.value, pools, context)
    if (answered === undefined) {
      now = { ...now, certain: false }
      return [now, over("retry", now, undefined, mayHaveFreed(state, now))]
    }
    now = answered.state
    asked.push({ request: step.value, answer: answered.answer })
    step = deciding.next(answered.answer)
  }
  const outstanding = act(
    now,
    seen,
    step.value,
    { pools: pools.definitions, hints, asked },
    overwriterOf(state, seen),
    context,
  )
  return [{ ...now, outstanding }, over("done", now, step.value, mayHaveFreed(state, now))]
}

/** What it held when its turn began may be free by now: of that pool the others' experience tells nothing. */
const knownAnswer = ({ certain, holding }: ServiceState, request: BookRequest, { exhausted }: PoolDirectory) =>
  request.kind !== "release" && certain && !holding?.byPool.has(request.pool) ? answerOf(exhausted, request) : undefined

/** Who did not know what it held may have let go of anything. */
const mayHaveFreed = (before: ServiceState, now: ServiceState): boolean =>
  !before.certain || wakesOthers(before.holding, now.holding)

/** Undefined: the pool is not there, or does not serve yet. */
async function answer(
  state: ServiceState,
  request: BookRequest,
  pools: PoolDirectory,
  context: Self,
): Promise<{ readonly state: ServiceState; readonly answer: PoolAnswer } | undefined> {
  if (request.kind === "release")
    return { state: letGo(state, undefined, pools, context), answer: { ok: true, value: [] } }
  const asked = await context.ask<PoolMessage, PoolReply>(
    refOf(pools, request.pool),
    (replyTo) => ({ kind: "request", request, replyTo }),
    askMs,
  )
  if (!asked.ok || asked.value.kind === "not-serving") return undefined
  const { answer } = asked.value
  if (!answer.ok || request.dryRun) return { state, answer }
  return { state: letGo(state, applyGrant(state.holding, request, answer.value), pools, context), answer }
}

/** Replaces the Service's assignment, and releases its addresses in all other pools. */
function letGo(
  state: ServiceState,
  next: ServiceAssignment | undefined,
  pools: PoolDirectory,
  context: Self,
): ServiceState {
  const { key, holding, certain } = state
  for (const name of (certain ? holding?.byPool : pools.refs)?.keys() ?? []) {
    const pool = pools.refs.get(name)
    if (pool !== undefined && !next?.byPool.has(name)) context.send(pool, { kind: "release", key })
  }
  return { ...state, holding: next, certain: true }
}

/** Returns the field manager that replaced the assigned addresses in the status, or "" if a program removed them. */
function overwriterOf({ holding }: ServiceState, { facts, intent }: Seen): string | undefined {
  if (holding === undefined || intent !== undefined || facts.type !== "LoadBalancer") return undefined
  if (facts.ingress.length === 0) return ""
  return ingressOf(facts).join() === holding.addresses.join() ? undefined : facts.foreignStatusWriter
}

/** True when a write is outstanding. */
function act(
  state: ServiceState,
  seen: Seen,
  { decision, because }: AllocationVerdict,
  on: Omit<AllocatedOn, "service">,
  overwrittenBy: string | undefined,
  context: Self,
): boolean {
  const { key, writer, history } = state
  const { facts, intent, effective } = seen
  // Who looks again and finds nothing new says nothing.
  for (const { level, message, fields } of decision.changed ? logLinesOf(because, decision.events) : [])
    context.log[level](message, { service: key, ...fields })
  if (decision.changed && decision.ingress.length === 0 && ingressOf(effective).length > 0) {
    const message = "removed loadbalancer from service, services will be reprocessed"
    context.log.info(message, { event: "serviceUpdated", service: key })
  }
  const events = overwrittenBy ? [...decision.events, statusOverwritten(overwrittenBy)] : decision.events
  for (const event of decision.changed ? events : []) {
    const whole = { key, uid: facts.uid, component: "metallb-controller", ...event }
    context.send(writer, { kind: "event", event: whole })
  }
  if (decision.changed && history !== undefined) {
    const atMs = context.environment.clock.wallMs()
    const decided = {
      atMs,
      service: key,
      before: ingressOf(effective),
      decision,
      because,
      ...(overwrittenBy !== undefined && { overwrittenBy }),
      on: { service: effective, ...on },
    }
    context.send(history, { kind: "addresses-decided", ...decided })
  }
  const want = wantFrom(facts, effective, decision, isStale(intent, facts))
  if (want !== undefined) context.send(writer, { kind: "desire", service: facts, want })
  else if (intent !== undefined) context.send(writer, { kind: "settled", key })
  return want !== undefined
}

const statusOverwritten = (manager: string) =>
  ({
    type: "Warning",
    reason: "StatusOverwritten",
    message: `Another program (field manager ${quoted(manager)}) overwrote status.loadBalancer. Disable it, or separate the two with spec.loadBalancerClass.`,
  }) as const

function refOf({ refs }: PoolDirectory, name: string) {
  const found = refs.get(name)
  if (found === undefined) throw new Error(`a decision asked for pool ${name}, which is not there`)
  return found
}
