import type { Answering, Watched } from "../../cluster/liveness/state.ts"
import { setOrDelete } from "../../common/collections.ts"
import { formatMac, sameBytes } from "../../protocols/ethernet/mac.ts"
import { familyOf, type Ip } from "../../protocols/ip.ts"
import type { Actor, Context } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { NetworkInterface } from "../../supervision/environment.ts"
import { type Answer, answerOn, changedOverrides, includesInterface, overridden } from "./answers.ts"
import { again, type Bursts, heard, nextInMs, takeDue } from "./bursts.ts"
import { type Counts, Ledger } from "./counts.ts"
import type { Layer2Address, Layer2Wire } from "./messages.ts"
import { LinkActivity } from "./link-activity.ts"
import type { NodeResources } from "./node-resources.ts"
import { type Protocol, Responder } from "./responder.ts"
import { watchedOn } from "./watch-of.ts"
import { watchActor, type WatchMessage, type WatchReports, type WatchSays } from "./watch.ts"
import { nothingDiffers } from "./wire.ts"

export interface InterfaceConfig {
  readonly settings: InterfaceSettings
  readonly resources: NodeResources
  readonly parent: ActorRef<InterfaceNews | WatchReports>
  /** The one table of this thread. The parent changes it, and then sends `desired` with the changed addresses. */
  readonly table: ReadonlyMap<Ip, Layer2Address>
  readonly isOwnMac: (mac: string) => boolean
}

export type InterfaceNews =
  | { readonly kind: "counted"; readonly counts: Counts }
  | { readonly kind: "interface-handed-over"; readonly name: string }
  | { readonly kind: "watch-changed"; readonly name: string; readonly isWatching: boolean }

/** What the operator has asked of it, for as long as the speaker lives. */
export interface InterfaceSettings {
  readonly receive?: "all-multicast" | "promiscuous"
  /** Every address is announced again and again, this far apart; absent: when it is new. */
  readonly repeatMs?: number
}

/** The desired state of an interface, besides the table. */
export interface InterfaceDesired {
  readonly kind: "desired"
  readonly link: NetworkInterface
  readonly arp: boolean
  readonly ndp: boolean
  /** The addresses whose table entry changed. An interface that has just started reads the whole table. */
  readonly changed: readonly Ip[]
  /**
   * Absent: this interface ignores what others claim. frozen: it keeps what it has taken over or given up, and no
   * longer listens.
   */
  readonly watch: Layer2Wire | "frozen" | undefined
  /**
   * What this interface had taken over before its actor was restarted. A watch that is already running knows it, and
   * ignores this.
   */
  readonly taken: ReadonlySet<Ip> | undefined
}
export type InterfaceMessage =
  | InterfaceDesired
  | WatchSays
  | { readonly kind: "watch-started" }
  | { readonly kind: "watch-late" }
  | { readonly kind: "burst" }
  | { readonly kind: "flush" }
  /**
   * The parent hears the same name again when the newest table is in force and this interface hands nothing over any
   * more.
   */
  | { readonly kind: "tell-when-handed-over"; readonly name: string }
  | { readonly kind: "failed"; readonly error: Error }

export interface InterfaceState {
  readonly config: InterfaceConfig
  readonly ledger: Ledger
  readonly activity: LinkActivity
  readonly desired: InterfaceDesired | undefined
  /** The table's answers that are in force. */
  readonly answers: Map<Ip, Answer>
  /** Changed answers. They come into force when the watch has seen the change. Undefined: the watch is up to date. */
  readonly waiting: Map<Ip, Answer> | undefined
  /** The addresses that concern the watch. */
  readonly watched: Set<Ip>
  readonly isWatchStarted: boolean
  readonly watch: ActorRef<WatchMessage> | undefined
  readonly generation: number
  readonly wire: Answering
  readonly responders: Readonly<Partial<Record<Protocol, Responder>>>
  /** The addresses that are announced: wanted here, and their protocol has a socket. */
  readonly audible: Set<Ip>
  readonly bursts: Bursts
  /** The name to be told; absent: nobody wants to know. */
  readonly handingOver?: string
}
type Self = Context<InterfaceMessage>

/**
 * After this time, new counts go to the actor above. Most are for metrics alone.
 */
const flushMs = 2000
const flushSoonMs = 200
const limitRetryMs = 100
/** The table comes into force in any case: a watch that crashes must not keep an address silent. */
const watchLateMs = 50

/** Answers ARP and NDP on one interface and announces what is new there. Told its table, it converges; see `settle`. */
export const interfaceActor: Actor<InterfaceConfig, InterfaceState, InterfaceMessage> = {
  kind: "interface",
  supervision: {
    strategy: "one_for_one",
    // Only the watch is below; whatever is wrong with it, the interface answers.
    intensity: { restarts: Number.POSITIVE_INFINITY, withinMs: 5_000 },
    backoff: { minMs: 20, maxMs: 5_000, jitter: 0.2 },
  },
  start: (config, context) => ({
    config,
    ledger: new Ledger((soon) => context.timers.set("flush", soon ? flushSoonMs : flushMs, { kind: "flush" })),
    activity: new LinkActivity(),
    desired: undefined,
    answers: new Map(),
    waiting: undefined,
    watched: new Set(),
    isWatchStarted: false,
    watch: undefined,
    generation: 0,
    wire: nothingDiffers,
    responders: {},
    audible: new Set(),
    bursts: new Map(),
  }),
  receive(state, message, context) {
    switch (message.kind) {
      case "desired":
        return desired(state, message, context)
      case "watch-started":
        tellWatch(state, undefined, context)
        return { ...state, isWatchStarted: state.watch !== undefined }
      case "watch-late":
        return commit(state, state.wire, context)
      case "wire":
        return wired(state, message, context)
      case "announce":
        return announceAgain(state, message.ips, message.how, context)
      case "burst":
        return announce(state, context)
      case "flush":
        flush(state, context)
        return state
      case "tell-when-handed-over":
        return tellHandedOver({ ...state, handingOver: message.name }, context)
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

/**
 * The watch gets the new table first. If it hears another node answer for an address, this node must not announce the
 * address, not even for a moment.
 */
function desired(before: InterfaceState, message: InterfaceDesired, context: Self): InterfaceState {
  const { config, watched, answers } = before
  const { link, taken } = message
  const wire = message.watch === "frozen" ? undefined : message.watch
  const readsAll = before.desired === undefined || selectionOf(before.desired) !== selectionOf(message)
  const changed = readsAll
    ? [...new Set([...config.table.keys(), ...answers.keys(), ...watched, ...message.changed])]
    : message.changed
  const waiting = before.waiting ?? new Map<Ip, Answer>()
  for (const ip of changed) {
    const address = config.table.get(ip)
    const answer = answerOn(link.name, address)
    if (answer === answers.get(ip)) waiting.delete(ip)
    else waiting.set(ip, answer)
    if (wire !== undefined && watchedOn(message, wire, ip, address) !== undefined) watched.add(ip)
    else watched.delete(ip)
  }
  if (changed.length === 0) before.responders.ndp?.retryGroups()
  const state = { ...before, desired: { ...message, changed: [] }, waiting }
  const isWatching =
    watched.size > 0 || (wire?.liveness === true && includesInterface(wire.watchesNodesOn ?? [], link.name))
  if (readsAll || isWatching !== (state.watch !== undefined)) {
    context.send(config.parent, {
      kind: "watch-changed",
      name: link.name,
      isWatching: isWatching || message.watch === "frozen",
    })
  }
  if (!isWatching) {
    if (state.watch !== undefined) context.stop(state.watch)
    const overrides = message.watch === "frozen" ? state.wire : nothingDiffers
    return commit({ ...state, watch: undefined, isWatchStarted: false }, overrides, context)
  }
  const next = { ...state, watch: state.watch ?? spawnWatch(state, context), generation: state.generation + 1 }
  // A steady stream of changes must not postpone the deadline.
  if (before.waiting === undefined) context.timers.set("watch-late", watchLateMs, { kind: "watch-late" })
  if (state.isWatchStarted) tellWatch(next, readsAll ? undefined : changed, context)
  return state.watch === undefined && taken !== undefined
    ? settle(next, { ...state.wire, taken: taken.intersection(watched) }, [], context)
    : next
}

/** The settings by which `watchedOn` selects addresses, as a comparable value. */
const selectionOf = ({ arp, ndp, watch }: InterfaceDesired): string =>
  [arp, ndp, typeof watch === "object" ? watch.gossip !== undefined : watch].join()

/** Brings the waiting answers into force. */
function commit(state: InterfaceState, wire: Answering, context: Self): InterfaceState {
  context.timers.cancel("watch-late")
  for (const [ip, answer] of state.waiting ?? []) setOrDelete(state.answers, ip, answer)
  return settle({ ...state, waiting: undefined }, wire, state.waiting?.keys() ?? [], context)
}

function spawnWatch(
  { config: { parent, isOwnMac, resources }, activity }: InterfaceState,
  context: Self,
): ActorRef<WatchMessage> {
  return context.spawn({
    id: "watch",
    actor: watchActor,
    config: { parent: context.self, reporter: parent, activity, resources, isOwnMac },
    started: () => ({ kind: "watch-started" }),
  })
}

/** Sends the `changed` addresses to the watch, or all addresses if `changed` is undefined. */
function tellWatch(state: InterfaceState, changed: readonly Ip[] | undefined, context: Self): void {
  const { desired, watch, watched, generation, config } = state
  if (watch === undefined || typeof desired?.watch !== "object") return
  const { link, arp, ndp, watch: wire } = desired
  const { self, members, liveness, strangers } = wire
  const addresses = [...(changed ?? watched)].flatMap((ip) => watchedOn(desired, wire, ip, config.table.get(ip)) ?? [])
  const mac = formatMac(link.mac)
  context.send(watch, {
    kind: "desired",
    generation,
    link,
    arp,
    ndp,
    desired: { self, mac, members, addresses, liveness, strangers },
    ...(changed && { removed: changed.filter((ip) => !watched.has(ip)) }),
    adopt: adopted(state, addresses),
  })
}

/**
 * For a watch that has just started. This node may still answer for addresses that it no longer leads: the watch has to
 * hand them over.
 */
function adopted({ wire, audible }: InterfaceState, addresses: readonly Watched[]): Answering {
  const others = addresses.filter(({ ip, role }) => role !== "own" && audible.has(ip) && !wire.taken.has(ip))
  if (others.length === 0) return wire
  return { ...wire, handingOver: new Set([...(wire.handingOver ?? []), ...others.map(({ ip }) => ip)]) }
}

function wired(
  state: InterfaceState,
  { generation, wire }: Extract<WatchSays, { kind: "wire" }>,
  context: Self,
): InterfaceState {
  if (state.watch === undefined) return state
  return generation === state.generation ? commit(state, wire, context) : settle(state, wire, [], context)
}

function announceAgain(
  state: InterfaceState,
  ips: readonly Ip[],
  how: "burst" | "once",
  context: Self,
): InterfaceState {
  const audible = ips.filter((ip) => state.audible.has(ip))
  // A single announcement that the packet limit refuses is queued as a burst.
  const queued = how === "burst" ? audible : audible.filter((ip) => !tryAnnounce(state, ip))
  return announce({ ...state, bursts: again(state.bursts, queued, context.environment.clock.monotonicMs()) }, context)
}

const tryAnnounce = ({ responders }: InterfaceState, ip: Ip): boolean =>
  responders[protocolOf(ip)]?.announce(ip) !== false

/** Updates the sockets, and the multicast groups and announcements of the addresses that `changed` or whose override did. */
function settle(state: InterfaceState, wire: Answering, changed: Iterable<Ip>, context: Self): InterfaceState {
  const { desired, answers, audible } = state
  if (desired === undefined) return state
  const arp = responderFor("arp", state, desired, context)
  const ndp = responderFor("ndp", state, desired, context)
  const responders = { ...(arp === undefined ? {} : { arp }), ...(ndp === undefined ? {} : { ndp }) }
  const effective = { get: (ip: Ip) => overridden(answers.get(ip), ip, wire) }
  for (const responder of Object.values(responders)) responder.answers = effective
  const hasSameSockets = arp === state.responders.arp && ndp === state.responders.ndp
  const all = hasSameSockets ? [] : [...answers.keys(), ...changedOverrides(nothingDiffers, wire)]
  const [ended, begun] = [new Set<Ip>(), new Set<Ip>()]
  for (const ip of new Set([...changed, ...changedOverrides(state.wire, wire), ...all])) {
    const protocol = protocolOf(ip)
    const isAnswered = responders[protocol] !== undefined && effective.get(ip) === "here"
    if (protocol === "ndp") ndp?.setListening(ip, isAnswered)
    // An address that is being handed over is answered for, but its new leader announces it.
    if (!isAnswered || wire.handingOver?.has(ip) === true) {
      if (audible.delete(ip)) ended.add(ip)
    } else if (!audible.has(ip) || responders[protocol] !== state.responders[protocol]) {
      audible.add(ip)
      begun.add(ip)
    }
  }
  const next = { ...state, wire, responders }
  if (ended.size + begun.size === 0) return tellHandedOver(next, context)
  const bursts = heard(state.bursts, ended, begun, context.environment.clock.monotonicMs())
  return tellHandedOver(announce({ ...next, bursts }, context), context)
}

function tellHandedOver(state: InterfaceState, context: Self): InterfaceState {
  const { handingOver: name, waiting, wire, ...rest } = state
  if (name === undefined || waiting !== undefined || wire.handingOver !== undefined) return state
  context.send(state.config.parent, { kind: "interface-handed-over", name })
  return { ...rest, waiting, wire }
}

const protocolOf = (ip: Ip): Protocol => (familyOf(ip) === "ipv4" ? "arp" : "ndp")

/**
 * Keeps the present responder if it still fits, or makes a new one. Undefined: none is wanted, or its socket cannot be
 * opened.
 */
function responderFor(
  protocol: Protocol,
  state: InterfaceState,
  desired: InterfaceDesired,
  context: Self,
): Responder | undefined {
  const { link } = desired
  const present = state.responders[protocol]
  const fits = present?.open === true && present.index === link.index && sameBytes(present.mac, link.mac)
  if (!desired[protocol] || !fits) present?.stop()
  if (!desired[protocol]) return undefined
  const { environment, log } = context
  const { receive } = state.config.settings
  const failed = (error: Error) => context.send(context.self, { kind: "failed", error })
  const responder = fits
    ? present
    : new Responder(protocol, link, {
        environment,
        log,
        ledger: state.ledger,
        activity: state.activity,
        resources: state.config.resources,
        receive,
        failed,
      })
  if (!fits) responder.start()
  return responder.open ? responder : undefined
}

function announce(state: InterfaceState, context: Self): InterfaceState {
  const nowMs = context.environment.clock.monotonicMs()
  const { bursts, isLimited } = takeDue(state.bursts, nowMs, state.config.settings.repeatMs, (ip) =>
    tryAnnounce(state, ip),
  )
  const waitMs = isLimited ? limitRetryMs : nextInMs(bursts, context.environment.clock.monotonicMs())
  if (waitMs === undefined) context.timers.cancel("burst")
  else context.timers.set("burst", waitMs, { kind: "burst" })
  return { ...state, bursts }
}

function flush({ ledger, config }: InterfaceState, context: Self): void {
  const counts = ledger.take()
  if (counts !== undefined) context.send(config.parent, { kind: "counted", counts })
}
