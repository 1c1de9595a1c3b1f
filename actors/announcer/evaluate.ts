import { isDeepStrictEqual } from "node:util"
import type { ServiceFacts, ServiceKey } from "../../config/facts.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { Context } from "../../supervision/actor.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { isLocal } from "../../decisions/announcement/endpoints.ts"
import { isEmptied } from "../../decisions/announcement/node-eligibility.ts"
import type { ElectionFacts } from "../../decisions/announcement/policies.ts"
import { reachable } from "../../decisions/service-conditions.ts"
import { drainsIn } from "./drain.ts"
import { electionOf, spreadAnew } from "./election-facts.ts"
import { isWanted } from "./facts.ts"
import { livenessOf } from "./members.ts"
import { type Decided, serviceActor, successorOf } from "./service.ts"
import type { AnnouncerState } from "./state.ts"
import { tellPeopleSoon } from "./tell.ts"
import type { Message } from "./wiring.ts"

/** Builds the facts for the decisions on all Services, from all parts of the state. */
function viewOf(state: AnnouncerState): ClusterView | undefined {
  const { config, configuration, facts, members, layer2, drain, spreading } = state
  const { snapshot } = configuration
  if (snapshot === undefined) return undefined
  const { drained, unaware } = drainsIn(drain, members, config.nodeName)
  // Speakers that ignore drains matter only while there is a drain.
  const matters = drained !== undefined || facts.nodes.values().some(isEmptied)
  return omitUndefined({
    nodeName: config.nodeName,
    snapshot,
    nodes: facts.nodes,
    speakers: config.gossip === undefined ? "off" : members.membership.speakers,
    interfaces: layer2.report && new Set(layer2.report.interfaces),
    loadBalancerClass: config.loadBalancerClass,
    ignoreExcludeLoadBalancer: config.ignoreExcludeLoadBalancer ?? false,
    standings: livenessOf(config, members) === "on" || undefined,
    election: electionOf(config, snapshot, members, spreading),
    drained,
    unaware: matters ? unaware : undefined,
    leaving: drain.leaving || undefined,
  })
}

/** Builds the view anew. If it says anything else than before, all Services are decided with it. */
export function renewView(state: AnnouncerState, context: Context<Message>): void {
  const before = state.view
  const view = viewOf(state)
  if (isDeepStrictEqual(before, view)) return
  state.view = view
  logElection(before?.election, view?.election, context)
  decideAll(state, context)
}

function logElection(
  before: ElectionFacts | undefined,
  now: ElectionFacts | undefined,
  { log }: Context<Message>,
): void {
  if (now === undefined || (before?.kind === now.kind && (now.kind === "on" || isDeepStrictEqual(before, now)))) return
  if (now.kind === "on") return log.info("election policies are in force", { event: "electionPolicies" })
  log.warn("election policies are off, MetalLB's hash decides", { event: "electionPolicies", reason: now.why })
}

export function decideAll(state: AnnouncerState, context: Context<Message>): void {
  const { pending } = state
  pending.untold = true
  if (askSoon(state, context)) pending.due = "all"
}

export function decideOne(state: AnnouncerState, key: ServiceKey, context: Context<Message>): void {
  const { pending, facts } = state
  if (!askSoon(state, context) || pending.due === "all") return
  pending.due = (pending.due ?? new Set()).add(key)
  if (facts.records.has(key)) pending.deciding.add(key)
}

/** Behind whatever is in the mailbox already. False: nothing can be decided yet. */
function askSoon({ facts, view, pending }: AnnouncerState, context: Context<Message>): boolean {
  if (!facts.synced || view === undefined) return false
  if (pending.due === undefined) context.send(context.self, { kind: "evaluate-due" })
  return true
}

/** Asks the actors of all Services that are due. False: there was nobody to ask. */
export function evaluateDue(state: AnnouncerState, context: Context<Message>): boolean {
  const { facts, pending } = state
  if (spreadChanged(state)) pending.due = "all"
  const keys = pending.due === "all" ? facts.records.keys() : (pending.due ?? [])
  let asked = 0
  for (const key of keys) if (evaluate(state, key, context)) asked++
  pending.due = undefined
  return asked > 0
}

/** Addresses with the policy `spread` are laid out once for all that is due, just before it is decided. */
function spreadChanged(state: AnnouncerState): boolean {
  const { view, spreading, facts } = state
  if (view?.election?.kind !== "on") return false
  state.spreading = spreadAnew(spreading, facts, view)
  const { spread } = state.spreading
  if (spread === spreading.spread) return false
  state.view = { ...view, election: { ...view.election, spread } }
  return true
}

/** An actor that has not started yet is asked when it has. */
function evaluate({ facts, view, pending }: AnnouncerState, key: ServiceKey, context: Context<Message>): boolean {
  const record = facts.records.get(key)
  if (record === undefined || record.starts === 0 || !facts.synced || view === undefined) return false
  pending.deciding.begin(key)
  context.send(record.actor, {
    kind: "evaluate",
    service: record.service,
    endpoints: facts.endpoints.get(key),
    view,
    announcement: record.decided?.announcement,
  })
  return true
}

/** A Service that is ours to announce gets an actor. */
export function serviceChanged(
  state: AnnouncerState,
  key: ServiceKey,
  service: ServiceFacts | undefined,
  context: Context<Message>,
): void {
  const { facts, config, pending } = state
  const record = facts.records.get(key)
  if (record !== undefined) {
    const isReachable = (one: ServiceFacts | undefined) => one?.conditions?.[reachable.type]?.status
    // This condition changes no decision. But if others do not hear this node, `../reports/` says why.
    if (isReachable(record.service) !== isReachable(service)) tellPeopleSoon(pending, context)
    record.service = service
  } else if (isWanted(service, config.loadBalancerClass)) {
    const actor = context.spawn({
      id: key.replace("/", "~"),
      actor: serviceActor,
      config: { key, api: config.api, announcer: context.self },
      started: () => ({ kind: "service-started", key }),
    })
    facts.records.set(key, { service, actor, starts: 0, decided: undefined })
    pending.undecided.add(key)
  }
  decideOne(state, key, context)
}

/** An actor that has died so often without a decision does not hold up the others any longer. */
const startsWaitedFor = 3

/** True: the others need not wait for this Service any longer. */
export function serviceStarted(state: AnnouncerState, key: ServiceKey, context: Context<Message>): boolean {
  const record = state.facts.records.get(key)
  if (record === undefined) return false
  record.starts++
  // Not at once: where addresses are spread, they have to be laid out with this one first.
  decideOne(state, key, context)
  return record.starts > startsWaitedFor && state.pending.undecided.delete(key)
}

/** The threads are told more of a Service than what is announced: who else may have it. */
function tellsOther(before: Decided | undefined, now: Decided, nodeName: string): boolean {
  // The same announcement is the same object.
  if (before === undefined || now.announcement !== before.announcement) return true
  return (
    !isDeepStrictEqual(now.standing, before.standing) || successorOf(now, nodeName) !== successorOf(before, nodeName)
  )
}

export function decided({ config, facts, pending }: AnnouncerState, message: Decided, context: Context<Message>): void {
  const { key, announcement, on } = message
  const { records } = facts
  pending.deciding.end(key, "success")
  const record = records.get(key)
  if (record === undefined) return
  if (tellsOther(record.decided, message, config.nodeName)) pending.untold = true
  // Other nodes may have got endpoints of the Service. Then more nodes announce it, and reports have to say so.
  else if (announcement?.bgp !== undefined && on.service !== undefined && isLocal(on.service))
    tellPeopleSoon(pending, context)
  const before = record.decided?.announcement
  if (config.history !== undefined && announcement !== before) {
    const atMs = context.environment.clock.wallMs()
    const { verdict } = message
    const changed = { atMs, service: key, before, after: announcement, verdict, on }
    context.send(config.history, { kind: "announcement-changed", ...changed })
  }
  record.decided = message
  pending.undecided.delete(key)
  const { loadBalancerClass } = config
  if (
    announcement === undefined &&
    !isWanted(on.service, loadBalancerClass) &&
    !isWanted(record.service, loadBalancerClass)
  ) {
    records.delete(key)
    pending.deciding.drop(key)
    context.stop(record.actor)
  }
}
