import type { NetworkInterface } from "../../common/host-network.ts"
import type { IpFailoverState, LocalNodeRankInLayer2Election } from "../../cluster/liveness/state.ts"
import { setOrDelete } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { formatMac, areBytesEqual } from "../../protocols/ethernet/mac.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import {
  type WhereIpIsAnnounced,
  findWhereThisNodeAnnouncesIp,
  listIpsWithChangedFailoverState,
  includesInterface,
  findWhereIpIsAnnouncedAfterFailover,
} from "./answers.ts"
import {
  queueGratuitousAnnouncements,
  rescheduleGratuitousArpNdp,
  type GratuitousAnnouncementSchedule,
  updateGratuitousArpNdpSchedule,
  getNextAnnouncementDelayMs,
  dequeueDueGratuitousAnnouncements,
} from "./bursts.ts"
import { type ArpNdpFrameCounts, ArpNdpFrameCounter } from "./counts.ts"
import type { ArpNdpResponderIpEntry, Layer2FailureDetectionConfig } from "./messages.ts"
import { InboundArpNdpActivityTracker } from "./link-activity.ts"
import type { StateSharedByLayer2Interfaces } from "./node-resources.ts"
import { type ArpOrNdp, ArpNdpResponder } from "./responder.ts"
import { getLocalNodeRankInLayer2Election } from "./ranked-address.ts"
import {
  nodeFailureDetectorActor,
  type NodeFailureDetectorMessage,
  type NodeFailureDetectorNotification,
  type FailoverCommandForArpNdpResponder,
} from "./watch.ts"
import { noIpsTakenOverOrGivenUp } from "./overrides.ts"

export interface Layer2InterfaceActorConfig {
  readonly settings: InterfaceArpNdpSettings
  readonly resources: StateSharedByLayer2Interfaces
  readonly parent: ActorRef<MessageFromLayer2InterfaceActor | NodeFailureDetectorNotification>
  /** This node's role in the layer 2 election for each Service address. The parent actor updates this map in place. */
  readonly table: ReadonlyMap<Ip, ArpNdpResponderIpEntry>
  readonly isOwnMac: (mac: string) => boolean
}

export type MessageFromLayer2InterfaceActor =
  | { readonly kind: "frame-counts"; readonly counts: ArpNdpFrameCounts }
  | { readonly kind: "address-hand-over-done"; readonly name: string }
  | { readonly kind: "failure-detection-toggled"; readonly name: string; readonly isWatching: boolean }

/** Per-interface settings from the speaker's flags. */
export interface InterfaceArpNdpSettings {
  readonly receive?: "all-multicast" | "promiscuous"
  /** The interval at which gratuitous ARP or NDP is repeated after an address's initial burst. Absent for no periodic repeats. */
  readonly repeatMs?: number
}

/** The desired ARP, NDP and heartbeat settings of one interface. Election results are in a table that all interfaces share. */
interface InterfaceDesiredState {
  readonly kind: "desired"
  readonly link: NetworkInterface
  readonly arp: boolean
  readonly ndp: boolean
  /** The Service addresses whose layer 2 election result has changed since the previous message. */
  readonly changed: readonly Ip[]
  /**
   * The settings for detecting failed nodes on this interface, or undefined if detection is off. `frozen` stops
   * detection during shutdown, but keeps the addresses that were already taken over.
   */
  readonly watch: Layer2FailureDetectionConfig | "frozen" | undefined
  /**
   * The Service addresses for which this node answers ARP or NDP in place of a failed node. The list lets a restarted
   * actor keep answering for them.
   */
  readonly taken: ReadonlySet<Ip> | undefined
}
export type Layer2InterfaceActorMessage =
  | InterfaceDesiredState
  | FailoverCommandForArpNdpResponder
  | { readonly kind: "failure-detector-started" }
  | { readonly kind: "failure-detector-timed-out" }
  | { readonly kind: "send-due-announcements" }
  | { readonly kind: "flush-frame-counts" }
  /** Asks the actor of a network interface to notify its parent once the address handovers to other nodes have finished. */
  | { readonly kind: "await-hand-over"; readonly name: string }
  | { readonly kind: "failed"; readonly error: Error }

export interface Layer2InterfaceActorState {
  readonly config: Layer2InterfaceActorConfig
  readonly frameCounter: ArpNdpFrameCounter
  readonly activity: InboundArpNdpActivityTracker
  readonly desired: InterfaceDesiredState | undefined
  /**
   * Maps each address for which this node won the layer 2 election to where it is announced: on this interface or on
   * another.
   */
  readonly answers: Map<Ip, WhereIpIsAnnounced>
  /** The layer 2 election results that this node has received but not applied yet, by address. */
  readonly waiting: Map<Ip, WhereIpIsAnnounced> | undefined
  /** The Service addresses that are monitored for failover and for address conflicts on this interface. */
  readonly watched: Set<Ip>
  readonly isWatchStarted: boolean
  readonly watch: ActorRef<NodeFailureDetectorMessage> | undefined
  readonly generation: number
  readonly overrides: IpFailoverState
  readonly responders: Readonly<Partial<Record<ArpOrNdp, ArpNdpResponder>>>
  /** The addresses that this interface announces. An address is listed only while its ARP or NDP socket is open. */
  readonly announced: Set<Ip>
  readonly bursts: GratuitousAnnouncementSchedule
  /**
   * This interface's name, set only while the layer 2 actor waits for the interface to hand its addresses over to other
   * nodes. When the handovers finish, the interface replies with this name, so that the layer 2 actor knows which one
   * is done.
   */
  readonly handingOver?: string
}
type Self = ActorContext<Layer2InterfaceActorMessage>

/** The delay before the interface's updated ARP and NDP frame counters are sent to the parent actor. */
const flushMs = 2000
const urgentFlushMs = 200
const limitRetryMs = 100
/**
 * How long an interface waits for the node failure detector to reply before it applies new layer 2 election results
 * anyway.
 */
const failureDetectorTimeoutMs = 50

/** Answers ARP and NDP on one interface, and announces new addresses. */
export const arpNdpResponderActor: Actor<
  Layer2InterfaceActorConfig,
  Layer2InterfaceActorState,
  Layer2InterfaceActorMessage
> = {
  kind: "interface",
  supervision: {
    strategy: "one_for_one",
    // Allow unlimited restarts, so that a crash loop in failure detection does not stop this actor from answering ARP and NDP.
    intensity: { restarts: Number.POSITIVE_INFINITY, withinMs: 5_000 },
    backoff: { minMs: 20, maxMs: 5_000, jitter: 0.2 },
  },
  start: (config, context) => ({
    config,
    frameCounter: new ArpNdpFrameCounter((isUrgent) =>
      context.timers.set("flush", isUrgent ? urgentFlushMs : flushMs, { kind: "flush-frame-counts" }),
    ),
    activity: new InboundArpNdpActivityTracker(),
    desired: undefined,
    answers: new Map(),
    waiting: undefined,
    watched: new Set(),
    isWatchStarted: false,
    watch: undefined,
    generation: 0,
    overrides: noIpsTakenOverOrGivenUp,
    responders: {},
    announced: new Set(),
    bursts: new Map(),
  }),
  receive(state, message, context) {
    switch (message.kind) {
      case "desired":
        return applyDesired(state, message, context)
      case "failure-detector-started":
        updateWatch(state, undefined, context)
        return { ...state, isWatchStarted: state.watch !== undefined }
      case "failure-detector-timed-out":
        return commit(state, state.overrides, context)
      case "failover-state":
        return onOverrides(state, message, context)
      case "announce":
        return reannounce(state, message.ips, message.mode, context)
      case "send-due-announcements":
        return announce(state, context)
      case "flush-frame-counts":
        flush(state, context)
        return state
      case "await-hand-over":
        return reportHandoverEnd({ ...state, handingOver: message.name }, context)
      case "failed":
        throw message.error
      default:
        return message satisfies never
    }
  },
  stop(state, context) {
    for (const responder of Object.values(state.responders)) responder.stop()
    flush(state, context)
  },
}

/** Applies new settings and layer 2 election results to a network interface. */
function applyDesired(
  before: Layer2InterfaceActorState,
  message: InterfaceDesiredState,
  context: Self,
): Layer2InterfaceActorState {
  const { config, watched, answers } = before
  const { link, taken } = message
  const livenessConfig = message.watch === "frozen" ? undefined : message.watch
  const readsAll = before.desired === undefined || toSelectionKey(before.desired) !== toSelectionKey(message)
  // Recheck all Service addresses if the interface's settings are new or have changed. Otherwise recheck only the
  // changed addresses.
  const changed = readsAll
    ? [...new Set([...config.table.keys(), ...answers.keys(), ...watched, ...message.changed])]
    : message.changed
  const waiting = before.waiting ?? new Map<Ip, WhereIpIsAnnounced>()
  for (const ip of changed) {
    const address = config.table.get(ip)
    const answer = findWhereThisNodeAnnouncesIp(link.name, address)
    if (answer === answers.get(ip)) waiting.delete(ip)
    else waiting.set(ip, answer)
    if (
      livenessConfig !== undefined &&
      getLocalNodeRankInLayer2Election(message, livenessConfig, ip, address) !== undefined
    )
      watched.add(ip)
    else watched.delete(ip)
  }
  if (changed.length === 0) before.responders.ndp?.retryGroups()
  const state = { ...before, desired: { ...message, changed: [] }, waiting }
  const isWatching =
    watched.size > 0 ||
    (livenessConfig?.liveness === true && includesInterface(livenessConfig.watchesNodesOn ?? [], link.name))
  if (readsAll || isWatching !== (state.watch !== undefined)) {
    context.send(config.parent, {
      kind: "failure-detection-toggled",
      name: link.name,
      isWatching: isWatching || message.watch === "frozen",
    })
  }
  if (!isWatching) {
    if (state.watch !== undefined) context.stop(state.watch)
    const overrides = message.watch === "frozen" ? state.overrides : noIpsTakenOverOrGivenUp
    return commit({ ...state, watch: undefined, isWatchStarted: false }, overrides, context)
  }
  const next = { ...state, watch: state.watch ?? spawnWatch(state, context), generation: state.generation + 1 }
  // Limit how long new layer 2 election results can wait before they are applied.
  if (before.waiting === undefined)
    context.timers.set("failure-detector-timed-out", failureDetectorTimeoutMs, { kind: "failure-detector-timed-out" })
  // Send the new layer 2 election results to the failure detector, and apply them after it replies or times out.
  // Its reply lists the lost addresses for which this node must keep answering until their new node does.
  // Applying the results first would leave those addresses unanswered in the meantime.
  if (state.isWatchStarted) updateWatch(next, readsAll ? undefined : changed, context)
  return state.watch === undefined && taken !== undefined
    ? reconcile(next, { ...state.overrides, taken: taken.intersection(watched) }, [], context)
    : next
}

/** Returns a string that changes when ARP, NDP, failure detection or gossip is turned on or off for an interface. */
const toSelectionKey = ({ arp, ndp, watch }: InterfaceDesiredState): string =>
  [arp, ndp, typeof watch === "object" ? watch.gossip !== undefined : watch].join()

/** Makes the interface start or stop answering ARP and NDP for addresses, according to the latest election results. */
function commit(
  state: Layer2InterfaceActorState,
  overrides: IpFailoverState,
  context: Self,
): Layer2InterfaceActorState {
  context.timers.cancel("failure-detector-timed-out")
  for (const [ip, answer] of state.waiting ?? []) setOrDelete(state.answers, ip, answer)
  return reconcile({ ...state, waiting: undefined }, overrides, state.waiting?.keys() ?? [], context)
}

function spawnWatch(
  { config: { parent, isOwnMac, resources }, activity }: Layer2InterfaceActorState,
  context: Self,
): ActorRef<NodeFailureDetectorMessage> {
  return context.spawn({
    id: "watch",
    actor: nodeFailureDetectorActor,
    config: { parent: context.self, reporter: parent, activity, resources, isOwnMac },
    started: () => ({ kind: "failure-detector-started" }),
  })
}

/** Tells the failure detector which addresses to monitor, and this node's rank in the layer 2 election for each. */
function updateWatch(state: Layer2InterfaceActorState, changed: readonly Ip[] | undefined, context: Self): void {
  const { desired, watch, watched, generation, config } = state
  if (watch === undefined || typeof desired?.watch !== "object") return
  const { link, arp, ndp, watch: livenessConfig } = desired
  const { self, members, liveness, conflictPolicy } = livenessConfig
  const addresses = [...(changed ?? watched)].flatMap(
    (ip) => getLocalNodeRankInLayer2Election(desired, livenessConfig, ip, config.table.get(ip)) ?? [],
  )
  const mac = formatMac(link.mac)
  context.send(
    watch,
    omitUndefined({
      kind: "desired",
      generation,
      link,
      arp,
      ndp,
      desired: { self, mac, members, addresses, liveness, conflictPolicy },
      removed: changed?.filter((ip) => !watched.has(ip)),
      adopt: getInheritedOverrides(state, addresses),
    }),
  )
}

/** Returns the ongoing takeovers and hand-overs of addresses, so that a restarted failure detector can resume them. */
function getInheritedOverrides(
  { overrides, announced }: Layer2InterfaceActorState,
  addresses: readonly LocalNodeRankInLayer2Election[],
): IpFailoverState {
  // Find the addresses that this node still announces although another node is now elected. They must be handed over.
  const others = addresses.filter(({ ip, role }) => role !== "own" && announced.has(ip) && !overrides.taken.has(ip))
  if (others.length === 0) return overrides
  return {
    ...overrides,
    handingOver: new Set([...(overrides.handingOver ?? []), ...others.map(({ ip }) => ip)]),
  }
}

function onOverrides(
  state: Layer2InterfaceActorState,
  { observedGeneration, state: overrides }: Extract<FailoverCommandForArpNdpResponder, { kind: "failover-state" }>,
  context: Self,
): Layer2InterfaceActorState {
  if (state.watch === undefined) return state
  return observedGeneration === state.generation
    ? commit(state, overrides, context)
    : reconcile(state, overrides, [], context)
}

function reannounce(
  state: Layer2InterfaceActorState,
  ips: readonly Ip[],
  mode: "burst" | "once",
  context: Self,
): Layer2InterfaceActorState {
  const announced = ips.filter((ip) => state.announced.has(ip))
  const nowMs = context.environment.clock.monotonicMs()
  const bursts =
    mode === "burst"
      ? rescheduleGratuitousArpNdp(state.bursts, announced, nowMs)
      : queueGratuitousAnnouncements(state.bursts, announced)
  return announce({ ...state, bursts }, context)
}

const tryAnnounce = ({ responders }: Layer2InterfaceActorState, ip: Ip): boolean =>
  responders[getProtocol(ip)]?.announce(ip) !== false

/**
 * Starts or stops answering ARP and NDP for the `changed` addresses. Updates sockets, multicast groups and
 * announcements.
 */
function reconcile(
  state: Layer2InterfaceActorState,
  /** Exceptions to the layer 2 election results, such as addresses that this node took over from failed nodes. */
  overrides: IpFailoverState,
  changed: Iterable<Ip>,
  context: Self,
): Layer2InterfaceActorState {
  const { desired, answers, announced } = state
  if (desired === undefined) return state
  const arp = ensureResponder("arp", state, desired, context)
  const ndp = ensureResponder("ndp", state, desired, context)
  const responders: Layer2InterfaceActorState["responders"] = omitUndefined({ arp, ndp })
  const effective = { get: (ip: Ip) => findWhereIpIsAnnouncedAfterFailover(answers.get(ip), ip, overrides) }
  for (const responder of Object.values(responders)) responder.answers = effective
  const hasSameSockets = arp === state.responders.arp && ndp === state.responders.ndp
  const all = hasSameSockets
    ? []
    : [...answers.keys(), ...listIpsWithChangedFailoverState(noIpsTakenOverOrGivenUp, overrides)]
  const [ended, started] = [new Set<Ip>(), new Set<Ip>()]
  for (const ip of new Set([...changed, ...listIpsWithChangedFailoverState(state.overrides, overrides), ...all])) {
    const protocol = getProtocol(ip)
    const isAnswered = responders[protocol] !== undefined && effective.get(ip) === "on-this-interface"
    if (protocol === "ndp") ndp?.setListening(ip, isAnswered)
    // Send no gratuitous ARP or NDP if the address is moving to another node, or if that would break open connections
    // to its previous node.
    if (!isAnswered || overrides.handingOver?.has(ip) === true || overrides.unannounced?.has(ip) === true) {
      if (announced.delete(ip)) ended.add(ip)
    } else if (!announced.has(ip) || responders[protocol] !== state.responders[protocol]) {
      announced.add(ip)
      started.add(ip)
    }
  }
  const next = { ...state, overrides, responders }
  if (ended.size + started.size === 0) return reportHandoverEnd(next, context)
  const bursts = updateGratuitousArpNdpSchedule(state.bursts, ended, started, context.environment.clock.monotonicMs())
  return reportHandoverEnd(announce({ ...next, bursts }, context), context)
}

function reportHandoverEnd(state: Layer2InterfaceActorState, context: Self): Layer2InterfaceActorState {
  const { handingOver: name, waiting, overrides, ...rest } = state
  if (name === undefined || waiting !== undefined || overrides.handingOver !== undefined) return state
  context.send(state.config.parent, { kind: "address-hand-over-done", name })
  return { ...rest, waiting, overrides }
}

const getProtocol = (ip: Ip): ArpOrNdp => (getIpFamily(ip) === "ipv4" ? "arp" : "ndp")

/**
 * Returns the interface's ARP or NDP responder, and recreates it if the interface index or MAC has changed. Returns undefined
 * if the protocol is disabled or the socket cannot be opened.
 */
function ensureResponder(
  protocol: ArpOrNdp,
  state: Layer2InterfaceActorState,
  desired: InterfaceDesiredState,
  context: Self,
): ArpNdpResponder | undefined {
  const { link } = desired
  const current = state.responders[protocol]
  const isReusable = current?.open === true && current.index === link.index && areBytesEqual(current.mac, link.mac)
  if (!desired[protocol] || !isReusable) current?.stop()
  if (!desired[protocol]) return undefined
  const { environment, log } = context
  const { receive } = state.config.settings
  const onFailure = (error: Error) => context.send(context.self, { kind: "failed", error })
  const responder = isReusable
    ? current
    : new ArpNdpResponder(protocol, link, {
        environment,
        log,
        frameCounter: state.frameCounter,
        activity: state.activity,
        resources: state.config.resources,
        receive,
        failed: onFailure,
      })
  if (!isReusable) responder.start()
  return responder.open ? responder : undefined
}

function announce(state: Layer2InterfaceActorState, context: Self): Layer2InterfaceActorState {
  const nowMs = context.environment.clock.monotonicMs()
  const { bursts, isLimited } = dequeueDueGratuitousAnnouncements(
    state.bursts,
    nowMs,
    state.config.settings.repeatMs,
    (ip) => tryAnnounce(state, ip),
  )
  const waitMs = isLimited ? limitRetryMs : getNextAnnouncementDelayMs(bursts, context.environment.clock.monotonicMs())
  if (waitMs === undefined) context.timers.cancel("burst")
  else context.timers.set("burst", waitMs, { kind: "send-due-announcements" })
  return { ...state, bursts }
}

function flush({ frameCounter, config }: Layer2InterfaceActorState, context: Self): void {
  const counts = frameCounter.take()
  if (counts !== undefined) context.send(config.parent, { kind: "frame-counts", counts })
}
