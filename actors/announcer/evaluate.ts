import { isDeepStrictEqual } from "node:util"
import type { ServiceFacts, ServiceKey } from "../../config/facts.ts"
import { selectsAny } from "../../config/selector.ts"
import type { Snapshot } from "../../config/snapshot.ts"
import { takeAll } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { Context } from "../../supervision/actor.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { isEmptied } from "../../decisions/announcement/node-eligibility.ts"
import type { ElectionFacts } from "../../decisions/announcement/policies.ts"
import { servicesSharing, sharedAddressOf } from "../../decisions/announcement/shared-address.ts"
import { compareViews, isAffected } from "../../decisions/announcement/view-change.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"
import { drainsIn } from "./drain.ts"
import { electionOf, spreadAnew } from "./election-facts.ts"
import { inputOf, isWanted, prefixesOf, updateRecord } from "./facts.ts"
import { downLinksIn, livenessOf, stateOf } from "./members.ts"
import { type Decided, serviceActor } from "./service.ts"
import type { AnnouncerState } from "./state.ts"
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
    speakerNodes: config.gossip && new Set(members.byName.keys()),
    mixedRing:
      members.byName
        .values()
        .some(
          (member) => member.name !== config.nodeName && member.mark === undefined && stateOf(member) === "alive",
        ) || undefined,
    nodesWithoutPeer: nodesWithoutPeer(state),
    interfaces: layer2.report && namedInterfaces(snapshot).intersection(new Set(layer2.report.interfaces)),
    masters: namedPorts(snapshot, layer2.report?.masters),
    loadBalancerClass: config.loadBalancerClass,
    ignoreExcludeLoadBalancer: config.ignoreExcludeLoadBalancer ?? false,
    standings: livenessOf(config, members) === "on" || undefined,
    election: electionOf(config, snapshot, members, spreading),
    downLinks: livenessOf(config, members) === "on" ? downLinksIn(members) : undefined,
    drained,
    unaware: matters ? unaware : undefined,
    leaving: drain.leaving || undefined,
  })
}

function namedPorts(snapshot: Snapshot, masters: ClusterView["masters"]): ClusterView["masters"] {
  if (masters === undefined) return undefined
  const names = namedInterfaces(snapshot).intersection(masters)
  return names.size === 0 ? undefined : new Map(masters.entries().filter(([name]) => names.has(name)))
}

const namedInterfaces = ({ pools }: Snapshot): ReadonlySet<string> =>
  new Set(
    pools
      .values()
      .flatMap(({ l2Advertisements }) =>
        l2Advertisements.flatMap(({ interfaces }) => (interfaces === "all" ? [] : interfaces)),
      ),
  )

/** Reads the resources, because the snapshot has only the BGPPeers of this node. */
function nodesWithoutPeer({ configuration, facts }: AnnouncerState): ReadonlySet<string> | undefined {
  const selectors = configuration.facts?.peers.map(({ spec }) => spec.nodeSelectors ?? []) ?? []
  if (selectors.length === 0 || selectors.some((selector) => selector.length === 0)) return undefined
  const all = selectors.flat()
  return new Set(facts.nodes.values().flatMap(({ name, labels }) => (selectsAny(all, labels) ? [] : [name])))
}

/** Rebuilds the view, and queues the Services that its changes affect. */
export function renewView(state: AnnouncerState, context: Context<Message>): void {
  const before = state.view
  const view = viewOf(state)
  if (isDeepStrictEqual(before, view)) return
  state.view = view
  logElection(before?.election, view?.election, context)
  if (before === undefined || view === undefined) return decideAll(state, context)
  // Even if no Service is affected, `spread` and the headers of the desired states may be.
  if (askSoon(state, context)) queueAffected(state, before, view)
}

function queueAffected(state: AnnouncerState, before: ClusterView, view: ClusterView): void {
  const { facts, pending } = state
  const change = compareViews(before, view)
  if (change === "all") return queueAll(state)
  // Reports say how many nodes advertise a Service, which also depends on the nodes that each BGPPeer selects.
  const { peers } = view.snapshot
  const hasSamePeers =
    peers.every(({ nodeSelectors }) => nodeSelectors.length === 0) && isDeepStrictEqual(peers, before.snapshot.peers)
  if (change === undefined && hasSamePeers) return
  for (const [key, record] of facts.records) {
    const { decided, requested } = record
    if (decided?.announcement?.bgp !== undefined && decided.leader === undefined) pending.reports.add(key)
    if (change === undefined || pending.due.has(key)) continue
    // A decision that is under way uses an older view, and its shortlist is not known yet.
    if (
      decided === undefined ||
      requested !== undefined ||
      isAffected(change, decided, inputOf(facts, key, record, view))
    )
      queue(state, key)
  }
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

/** Queues all Services for a new decision. */
export function decideAll(state: AnnouncerState, context: Context<Message>): void {
  state.pending.untold = true
  if (askSoon(state, context)) queueAll(state)
}

/** Queues a Service whose own facts changed. */
export function decideOne(state: AnnouncerState, key: ServiceKey, context: Context<Message>): void {
  const record = state.facts.records.get(key)
  if (record === undefined || !askSoon(state, context)) return
  queue(state, key)
  for (const ip of record.ips) state.pending.sharing.add(ip)
}

function queueAll(state: AnnouncerState): void {
  for (const [key, { ips }] of state.facts.records) {
    queue(state, key)
    for (const ip of ips) if (state.facts.byAddress.get(ip).length > 1) state.pending.sharing.add(ip)
  }
}

function queue({ pending }: AnnouncerState, key: ServiceKey): void {
  pending.due.add(key)
  pending.deciding.add(key)
}

/** Behind whatever is in the mailbox already. False: nothing can be decided yet. */
function askSoon({ facts, view, pending }: AnnouncerState, context: Context<Message>): boolean {
  if (!facts.synced || view === undefined) return false
  if (!pending.isEvaluating) context.send(context.self, { kind: "evaluate-due" })
  pending.isEvaluating = true
  return true
}

/** Asks the actors of all Services that are due. False: there was nobody to ask. */
export function evaluateDue(state: AnnouncerState, context: Context<Message>): boolean {
  const { pending } = state
  pending.isEvaluating = false
  renewSharing(state)
  renewSpread(state)
  let asked = 0
  for (const key of takeAll(pending.due)) if (evaluate(state, key, context)) asked++
  return asked > 0
}

/** Recomputes the common election of Services that share an address, and queues those for which it changed. */
function renewSharing(state: AnnouncerState): void {
  const { facts, pending, view } = state
  if (view === undefined) return
  const addressesOf = (key: ServiceKey) => facts.records.get(key)?.ips ?? []
  const servicesOn = (ip: Ip) => facts.byAddress.get(ip).filter((key) => addressesOf(key).includes(ip))
  for (const ip of takeAll(pending.sharing)) {
    const group = [...servicesSharing([ip], servicesOn, addressesOf)].flatMap((key) => {
      const record = facts.records.get(key)
      return record?.service === undefined
        ? []
        : [{ key, record, service: record.service, endpoints: facts.endpoints.get(key) }]
    })
    const shared = sharedAddressOf(group, view)
    for (const { key, record } of group) {
      if (!isDeepStrictEqual(record.shared, shared)) queue(state, key)
      record.shared = shared
    }
  }
}

/** Addresses with the policy `spread` are laid out once for all that is due, just before it is decided. */
function renewSpread(state: AnnouncerState): void {
  const { view, spreading, facts } = state
  if (view?.election?.kind !== "on") return
  state.spreading = spreadAnew(spreading, facts, view)
  const { spread } = state.spreading
  if (spread === spreading.spread) return
  state.view = { ...view, election: { ...view.election, spread } }
  queueAffected(state, view, state.view)
}

/** An actor that has not started yet is asked when it has. */
function evaluate({ facts, view, pending }: AnnouncerState, key: ServiceKey, context: Context<Message>): boolean {
  const record = facts.records.get(key)
  if (record === undefined || record.starts === 0 || !facts.synced || view === undefined) return false
  pending.deciding.begin(key)
  record.requested = inputOf(facts, key, record, view)
  context.send(record.actor, { kind: "evaluate", on: record.requested, announcement: record.decided?.announcement })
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
  let record = facts.records.get(key)
  if (record === undefined) {
    if (!isWanted(service, config.loadBalancerClass)) return
    const actor = context.spawn({
      id: key.replace("/", "~"),
      actor: serviceActor,
      config: { key, api: config.api, announcer: context.self },
      started: () => ({ kind: "service-started", key }),
    })
    record = { service, actor, starts: 0, decided: undefined, requested: undefined, ips: [], shared: undefined }
    facts.records.set(key, record)
    pending.undecided.add(key)
  }
  for (const ip of record.ips) pending.sharing.add(ip)
  updateRecord(facts, key, record, { service, ips: service?.ingress.flatMap(({ ip }) => parseIp(ip) ?? []) ?? [] })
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

/** Stores a decision, and marks the addresses and prefixes that it may have changed. */
export function decided({ config, facts, pending }: AnnouncerState, message: Decided, context: Context<Message>): void {
  const { key, outcome, on } = message
  const { announcement } = outcome
  const { records } = facts
  pending.deciding.end(key, "success")
  const record = records.get(key)
  if (record === undefined) return
  if (record.requested === on) record.requested = undefined
  for (const one of [record.decided, outcome]) {
    for (const ip of one?.ips ?? []) pending.addresses.add(ip)
    if (announcement !== record.decided?.announcement)
      for (const prefix of prefixesOf(one)) pending.prefixes.add(prefix)
  }
  pending.reports.add(key)
  pending.untold = true
  const before = record.decided?.announcement
  if (config.history !== undefined && announcement !== before) {
    const atMs = context.environment.clock.wallMs()
    const { verdict } = message
    const changed = { atMs, service: key, before, after: announcement, verdict, on }
    context.send(config.history, { kind: "announcement-changed", ...changed })
  }
  updateRecord(facts, key, record, { decided: outcome })
  pending.undecided.delete(key)
  const { loadBalancerClass } = config
  if (
    announcement === undefined &&
    !isWanted(on.service, loadBalancerClass) &&
    !isWanted(record.service, loadBalancerClass)
  ) {
    updateRecord(facts, key, record, { ips: [], decided: undefined })
    records.delete(key)
    pending.deciding.drop(key)
    context.stop(record.actor)
  }
}
