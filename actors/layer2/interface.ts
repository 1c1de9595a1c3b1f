import type { NetworkInterface } from "../../common/host-network.ts"
import { maxTimerLagMs } from "../../cluster/liveness/settings.ts"
import type { AnnounceMode, ElectionOverrides, RankedAddress } from "../../cluster/liveness/state.ts"
import { setOrDelete } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { formatMac, areBytesEqual, parseMac } from "../../protocols/ethernet/mac.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { InterfaceAnswer, InterfaceAnswers } from "./answer-record.ts"
import {
  type AnnouncementLocation,
  getAnnouncementLocation,
  diffOverrides,
  includesInterface,
  applyOverrides,
} from "./answers.ts"
import {
  postponeBursts,
  postponeRepeats,
  queueBursts,
  restartBursts,
  type AnnouncementBursts,
  updateBursts,
  getNextBurstDelayMs,
  takeDueAnnouncements,
} from "./bursts.ts"
import { type FrameCounts, FrameCounter, noFrameCounts } from "./counts.ts"
import { type GossipCard, shouldHold } from "./held-bursts.ts"
import type { Layer2Address, LivenessConfig } from "./messages.ts"
import { LinkActivity } from "./link-activity.ts"
import type { SharedLayer2Resources } from "./node-resources.ts"
import { type NeighborProtocol, Responder } from "./responder.ts"
import { toRankedAddress } from "./ranked-address.ts"
import { livenessActor, type LivenessMessage, type LivenessActorReport, type LivenessOutput } from "./liveness.ts"
import { selectMachineAddress } from "./subnets.ts"
import { noOverrides } from "./overrides.ts"

export interface InterfaceConfig {
  readonly settings: InterfaceArpNdpSettings
  readonly resources: SharedLayer2Resources
  readonly parent: ActorRef<InterfaceReport | LivenessActorReport>
  /** This node's role in the layer 2 election for each Service address. The parent actor updates this map in place. */
  readonly table: ReadonlyMap<Ip, Layer2Address>
  readonly isOwnMac: (mac: string) => boolean
  /** The addresses that the gossip card served when this link came up. */
  readonly held: readonly Ip[]
  /** Whether to report each change of the answers. */
  readonly isRecorded?: boolean
}

export type InterfaceReport =
  | InterfaceAnswers
  | { readonly kind: "frame-counts"; readonly counts: FrameCounts }
  | { readonly kind: "address-hand-over-done"; readonly name: string }
  | { readonly kind: "liveness-changed"; readonly name: string; readonly isWatching: boolean }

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
  readonly gossipCard: GossipCard | undefined
  /** False if the parent had no table when it sent this, and so no settings for `watch` either. */
  readonly hasTable: boolean
  /**
   * The settings for detecting failed nodes on this interface, or undefined if detection is off. `frozen` stops
   * detection during shutdown, but keeps the addresses that were already taken over.
   */
  readonly watch: LivenessConfig | "frozen" | undefined
  /**
   * The Service addresses for which this node answers ARP or NDP in place of a failed node. The list lets a restarted
   * actor keep answering for them.
   */
  readonly taken: ReadonlySet<Ip> | undefined
}
export type InterfaceMessage =
  | InterfaceDesiredState
  | LivenessOutput
  | { readonly kind: "liveness-started" }
  | { readonly kind: "liveness-late" }
  | { readonly kind: "burst" }
  | { readonly kind: "flush" }
  /** Asks the actor of a network interface to notify its parent once the address handovers to other nodes have finished. */
  | { readonly kind: "await-hand-over"; readonly name: string }
  | { readonly kind: "failed"; readonly error: Error }

export interface InterfaceState {
  readonly config: InterfaceConfig
  readonly frameCounter: FrameCounter
  readonly activity: LinkActivity
  readonly desired: InterfaceDesiredState | undefined
  /**
   * Maps each address for which this node won the layer 2 election to where it is announced: on this interface or on
   * another.
   */
  readonly answers: Map<Ip, AnnouncementLocation>
  /** The layer 2 election results that this node has received but not applied yet, oldest first. */
  readonly waiting: readonly { readonly generation: number; readonly answers: ReadonlyMap<Ip, AnnouncementLocation> }[]
  /** The Service addresses that are monitored for failover and for address conflicts on this interface. */
  readonly watched: Set<Ip>
  readonly isWatchStarted: boolean
  readonly watch: ActorRef<LivenessMessage> | undefined
  readonly generation: number
  readonly overrides: ElectionOverrides
  readonly responders: Readonly<Partial<Record<NeighborProtocol, Responder>>>
  /** The addresses that this interface announces. An address is listed only while its ARP or NDP socket is open. */
  readonly announced: Set<Ip>
  /** The addresses whose first burst and reminders are held back (`held-bursts.ts`). The set only shrinks. */
  readonly held: Set<Ip>
  readonly bursts: AnnouncementBursts
  /** When the timer for the next announcement should fire. */
  readonly burstDueMs: number
  /**
   * This interface's name, set only while the layer 2 actor waits for the interface to hand its addresses over to other
   * nodes. When the handovers finish, the interface replies with this name, so that the layer 2 actor knows which one
   * is done.
   */
  readonly handingOver?: string
}
type Self = ActorContext<InterfaceMessage>

/** The delay before the interface's updated ARP and NDP frame counters are sent to the parent actor. */
const flushMs = 2000
const urgentFlushMs = 200
const limitRetryMs = 100
/**
 * How long an interface waits for the node failure detector to reply before it applies new layer 2 election results
 * anyway.
 */
const livenessTimeoutMs = 50

/** Answers ARP and NDP on one interface, and announces new addresses. */
export const interfaceActor: Actor<InterfaceConfig, InterfaceState, InterfaceMessage> = {
  kind: "interface",
  supervision: {
    strategy: "one_for_one",
    // Allow unlimited restarts, so that a crash loop in failure detection does not stop this actor from answering ARP and NDP.
    intensity: { restarts: Number.POSITIVE_INFINITY, withinMs: 5_000 },
    backoff: { minMs: 20, maxMs: 5_000, jitter: 0.2 },
  },
  start: (config, context) => ({
    config,
    frameCounter: new FrameCounter((isUrgent) =>
      context.timers.set("flush", isUrgent ? urgentFlushMs : flushMs, { kind: "flush" }),
    ),
    activity: new LinkActivity(),
    desired: undefined,
    answers: new Map(),
    waiting: [],
    watched: new Set(),
    isWatchStarted: false,
    watch: undefined,
    generation: 0,
    overrides: noOverrides,
    responders: {},
    announced: new Set(),
    held: new Set(config.held),
    bursts: new Map(),
    burstDueMs: Infinity,
  }),
  receive(state, message, context) {
    switch (message.kind) {
      case "desired":
        return applyDesired(state, message, context)
      case "liveness-started":
        updateWatch(state, undefined, context)
        return { ...state, isWatchStarted: state.watch !== undefined }
      case "liveness-late":
        return commit(state, state.overrides, context)
      case "overrides":
        return state.watch === undefined ? state : commit(state, message.state, context, message.observedGeneration)
      case "announce":
        return reannounce(state, message.ips, message.mode, context)
      case "burst":
        return announce(state, context)
      case "flush":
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
function applyDesired(before: InterfaceState, message: InterfaceDesiredState, context: Self): InterfaceState {
  const { config, watched, answers } = before
  const { link, taken } = message
  const livenessConfig = message.watch === "frozen" ? undefined : message.watch

  const readsAll = before.desired === undefined || toSelectionKey(before.desired) !== toSelectionKey(message)
  // The table may have arrived since this message. Without a watch, this node would announce before it has listened.
  const listed = message.hasTable ? config.table.keys() : []
  // Recheck all Service addresses if the interface's settings are new or have changed. Otherwise recheck only the
  // changed addresses.
  const changed = readsAll
    ? [...new Set([...listed, ...answers.keys(), ...watched, ...message.changed])]
    : message.changed

  const results = new Map<Ip, AnnouncementLocation>()
  for (const ip of changed) {
    const address = config.table.get(ip)
    results.set(ip, getAnnouncementLocation(link.name, address))
    if (livenessConfig !== undefined && toRankedAddress(message, livenessConfig, ip, address) !== undefined)
      watched.add(ip)
    else watched.delete(ip)
  }
  if (changed.length === 0) before.responders.ndp?.retryGroups()
  releaseHeld(before, message, context)

  const generation = before.generation + 1
  const waiting = [...before.waiting, { generation, answers: results }]
  const state = { ...before, desired: { ...message, changed: [] }, waiting, generation }

  const isWatching =
    watched.size > 0 ||
    (livenessConfig?.liveness === true && includesInterface(livenessConfig.watchesNodesOn ?? [], link.name))
  if (readsAll || isWatching !== (state.watch !== undefined)) {
    context.send(config.parent, {
      kind: "liveness-changed",
      name: link.name,
      isWatching: isWatching || message.watch === "frozen",
    })
  }

  if (!isWatching) {
    if (state.watch !== undefined) context.stop(state.watch)
    const overrides = message.watch === "frozen" ? state.overrides : noOverrides
    return commit({ ...state, watch: undefined, isWatchStarted: false }, overrides, context)
  }

  const next = { ...state, watch: state.watch ?? spawnWatch(state, context) }
  // Limit how long new layer 2 election results can wait before they are applied.
  if (before.waiting.length === 0) context.timers.set("liveness-late", livenessTimeoutMs, { kind: "liveness-late" })
  // Send the new layer 2 election results to the failure detector, and apply them after it replies or times out.
  // Its reply lists the lost addresses for which this node must keep answering until their new node does.
  // Applying the results first would leave those addresses unanswered in the meantime.
  if (state.isWatchStarted) updateWatch(next, readsAll ? undefined : changed, context)
  return state.watch === undefined && taken !== undefined
    ? reconcile(next, { ...state.overrides, taken: taken.intersection(watched) }, [], context)
    : next
}

/** Ends each hold that no longer applies, and sends its burst after all. */
function releaseHeld({ config, held, desired }: InterfaceState, message: InterfaceDesiredState, context: Self): void {
  const { link, gossipCard, changed } = message
  const hasSameCards = link === desired?.link && gossipCard === desired.gossipCard

  const ips: Ip[] = []
  for (const ip of hasSameCards ? changed : held) {
    const address = config.table.get(ip)
    if (!held.has(ip) || shouldHold(link, gossipCard, ip, address)) continue
    held.delete(ip)
    // An address that leaves this interface stays in `announced` until the watch has replied.
    if (getAnnouncementLocation(link.name, address) === "on-this-interface") ips.push(ip)
  }
  if (ips.length > 0) context.send(context.self, { kind: "announce", ips, mode: "burst" })
}

/** Returns a string that changes when ARP, NDP, failure detection or gossip is turned on or off for an interface. */
const toSelectionKey = ({ arp, ndp, watch }: InterfaceDesiredState): string =>
  [arp, ndp, typeof watch === "object" ? watch.gossip !== undefined : watch].join()

/**
 * Applies the overrides together with the election results up to `upTo`, on which they rest. With older results, a node
 * that has yielded an address and then lost its election would announce it once more.
 */
function commit(
  state: InterfaceState,
  overrides: ElectionOverrides,
  context: Self,
  upTo = state.generation,
): InterfaceState {
  const waiting = state.waiting.filter(({ generation }) => generation > upTo)
  if (waiting.length === 0) context.timers.cancel("liveness-late")
  const due = state.waiting.flatMap(({ generation, answers }) => (generation > upTo ? [] : [...answers]))
  const changed = due.filter(([ip, answer]) => answer !== state.answers.get(ip)).map(([ip]) => ip)
  for (const [ip, answer] of due) setOrDelete(state.answers, ip, answer)
  return reconcile({ ...state, waiting }, overrides, changed, context)
}

function spawnWatch(
  { config: { parent, isOwnMac, resources }, activity, held }: InterfaceState,
  context: Self,
): ActorRef<LivenessMessage> {
  return context.spawn({
    id: "watch",
    actor: livenessActor,
    isUrgent: true,
    config: { parent: context.self, reporter: parent, activity, resources, isOwnMac, held },
    started: () => ({ kind: "liveness-started" }),
  })
}

/** Tells the failure detector which addresses to monitor, and this node's rank in the layer 2 election for each. */
function updateWatch(state: InterfaceState, changed: readonly Ip[] | undefined, context: Self): void {
  const { desired, watch, watched, generation, config } = state
  if (watch === undefined || typeof desired?.watch !== "object") return
  const { link, arp, ndp, watch: livenessConfig } = desired
  const { gossip: _gossip, gossipAddress: _address, watchesNodesOn: _on, eventsTo: _to, ...settings } = livenessConfig
  const addresses = [...(changed ?? watched)].flatMap(
    (ip) => toRankedAddress(desired, livenessConfig, ip, config.table.get(ip)) ?? [],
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
      desired: { ...settings, mac, address: selectMachineAddress(link), addresses },
      removed: changed?.filter((ip) => !watched.has(ip)),
      adopt: getInheritedOverrides(state, addresses),
    }),
  )
}

/** Returns the ongoing takeovers and hand-overs of addresses, so that a restarted failure detector can resume them. */
function getInheritedOverrides(
  { overrides, announced }: InterfaceState,
  addresses: readonly RankedAddress[],
): ElectionOverrides {
  // Find the addresses that this node still announces although another node is now elected. They must be handed over.
  const others = addresses.filter(({ ip, role }) => role !== "own" && announced.has(ip) && !overrides.taken.has(ip))
  if (others.length === 0) return overrides
  return {
    ...overrides,
    handingOver: new Set([...(overrides.handingOver ?? []), ...others.map(({ ip }) => ip)]),
  }
}

const schedulers = { burst: restartBursts, once: queueBursts, later: postponeBursts }

function reannounce(state: InterfaceState, ips: readonly Ip[], mode: AnnounceMode, context: Self): InterfaceState {
  // A burst calls the clients back from another node, and this interface may be the only one that has heard of it.
  if (mode === "burst") for (const ip of ips) state.held.delete(ip)
  const announced = ips.filter((ip) => state.announced.has(ip) && !state.held.has(ip))
  const nowMs = context.environment.clock.monotonicMs()
  return announce({ ...state, bursts: schedulers[mode](state.bursts, announced, nowMs) }, context)
}

const tryAnnounce = ({ responders }: InterfaceState, ip: Ip): boolean =>
  responders[getProtocol(ip)]?.announce(ip) !== false

/**
 * Starts or stops answering ARP and NDP for the `changed` addresses. Updates sockets, multicast groups and
 * announcements.
 */
function reconcile(
  state: InterfaceState,
  /** Exceptions to the layer 2 election results, such as addresses that this node took over from failed nodes. */
  overrides: ElectionOverrides,
  changed: Iterable<Ip>,
  context: Self,
): InterfaceState {
  const { desired, answers, announced, held } = state
  if (desired === undefined) return state

  const arp = ensureResponder("arp", state, desired, context)
  const ndp = ensureResponder("ndp", state, desired, context)
  const responders: InterfaceState["responders"] = omitUndefined({ arp, ndp })

  const effective = {
    get: (ip: Ip) => applyOverrides(answers.get(ip), ip, overrides),
    getOwnerMac: (ip: Ip) => (overrides.standIns?.has(ip) ? parseMac(overrides.standIns.get(ip) ?? "") : undefined),
  }
  for (const responder of Object.values(responders)) responder.answers = effective

  const hasSameSockets = arp === state.responders.arp && ndp === state.responders.ndp
  const all = hasSameSockets ? [] : [...answers.keys(), ...diffOverrides(noOverrides, overrides)]
  const ended = new Set<Ip>()
  const started = new Set<Ip>()
  const reported = state.config.isRecorded ? new Map<Ip, InterfaceAnswer | undefined>() : undefined
  for (const ip of new Set([...changed, ...diffOverrides(state.overrides, overrides), ...all])) {
    const protocol = getProtocol(ip)
    const isAnswered = responders[protocol] !== undefined && effective.get(ip) === "on-this-interface"
    if (protocol === "ndp") ndp?.setListening(ip, isAnswered)
    reported?.set(ip, toAnswer(ip, isAnswered, overrides))
    const isQuiet = [overrides.handingOver, overrides.unannounced, overrides.standIns].some((ips) => ips?.has(ip))
    // Another host has the clients now, so the next burst is that of a move.
    if (overrides.yielded.has(ip)) held.delete(ip)
    if (!isAnswered || isQuiet) {
      if (announced.delete(ip)) ended.add(ip)
    } else if (!announced.has(ip) || responders[protocol] !== state.responders[protocol]) {
      announced.add(ip)
      if (!held.has(ip)) started.add(ip)
    }
  }

  if (reported !== undefined && (reported.size > 0 || !hasSameSockets)) {
    const { name } = desired.link
    context.send(state.config.parent, { kind: "interface-answers", name, isFull: !hasSameSockets, answers: reported })
  }

  const next = { ...state, overrides, responders }
  if (ended.size + started.size === 0) return reportHandoverEnd(next, context)
  const bursts = updateBursts(state.bursts, ended, started, context.environment.clock.monotonicMs())
  return reportHandoverEnd(announce({ ...next, bursts }, context), context)
}

function toAnswer(ip: Ip, isAnswered: boolean, { yielded, standIns }: ElectionOverrides): InterfaceAnswer | undefined {
  if (!isAnswered) return yielded.has(ip) ? "yielded" : undefined
  const mac = standIns?.get(ip)
  return mac === undefined ? "own" : { mac }
}

function reportHandoverEnd(state: InterfaceState, context: Self): InterfaceState {
  const { handingOver: name, waiting, overrides, ...rest } = state
  if (name === undefined || waiting.length > 0 || overrides.handingOver !== undefined) return state
  context.send(state.config.parent, { kind: "address-hand-over-done", name })
  return { ...rest, waiting, overrides }
}

const getProtocol = (ip: Ip): NeighborProtocol => (getIpFamily(ip) === "ipv4" ? "arp" : "ndp")

/**
 * Returns the interface's ARP or NDP responder, and recreates it if the interface index or MAC has changed. Returns undefined
 * if the protocol is disabled or the socket cannot be opened.
 */
function ensureResponder(
  protocol: NeighborProtocol,
  state: InterfaceState,
  desired: InterfaceDesiredState,
  context: Self,
): Responder | undefined {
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
    : new Responder(protocol, link, {
        environment,
        log,
        frameCounter: state.frameCounter,
        activity: state.activity,
        resources: state.config.resources,
        receive,
        failed: onFailure,
      })
  if (!isReusable) responder.start()

  // No frame will arrive to cause the report that shows this.
  if (state.config.resources.isDenied)
    context.send(state.config.parent, { kind: "frame-counts", counts: noFrameCounts })
  return responder.open ? responder : undefined
}

function announce(state: InterfaceState, context: Self): InterfaceState {
  const nowMs = context.environment.clock.monotonicMs()
  // After a pause, another node may have the clients. A repeat would pull them back before the watch has heard of that.
  const scheduled = nowMs - state.burstDueMs > maxTimerLagMs ? postponeRepeats(state.bursts, nowMs) : state.bursts
  const { bursts, isLimited } = takeDueAnnouncements(scheduled, nowMs, state.config.settings.repeatMs, (ip) =>
    tryAnnounce(state, ip),
  )
  const sentMs = context.environment.clock.monotonicMs()
  const waitMs = isLimited ? limitRetryMs : getNextBurstDelayMs(bursts, sentMs)
  if (waitMs === undefined) context.timers.cancel("burst")
  else context.timers.set("burst", waitMs, { kind: "burst" })
  return { ...state, bursts, burstDueMs: sentMs + (waitMs ?? Infinity) }
}

function flush({ frameCounter, config }: InterfaceState, context: Self): void {
  const counts = frameCounter.take()
  if (counts !== undefined) context.send(config.parent, { kind: "frame-counts", counts })
}
