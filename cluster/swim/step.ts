import type { PacketMessage } from "../../protocols/memberlist/message.ts"
import { encodeCompound } from "../../protocols/memberlist/wrapping.ts"
import { hearing } from "./isolation.ts"
import { alive, comeBack, dead, introduce, sameBytes, suspect, suspicionOver } from "./membership.ts"
import {
  acked,
  askedToPing,
  nacked,
  pinged,
  probeDeadline,
  probeTick,
  probeTimeout,
  relayTimer,
  takesChecksum,
} from "./probe.ts"
import { type Effect, type Endpoint, endpointOf, type Event, isMember, type Random, type State } from "./state.ts"
import { catchUp, joinRound, replied, requested, setPeers, syncTick, syncWith } from "./sync.ts"
import { unverified, verify, verifyTimer } from "./verify.ts"
import { beginTurn, drawBroadcasts, endLeave, pickRandom, setTimer, type Turn } from "./turn.ts"

/** A speaker waits this long for its good-bye to be sent, as MetalLB's does. */
const LEAVE_MS = 1000

/**
 * Pure: the same state, event, time and random numbers give the same next state and effects. The old state stays as it
 * was.
 */
export function step(state: State, event: Event, nowMs: number, random: Random): [State, readonly Effect[]] {
  const turn = beginTurn(state, nowMs, random)
  switch (event.kind) {
    case "start":
      start(turn)
      break
    case "packet":
      hearing(turn)
      for (const message of event.messages) heard(turn, message, event.from)
      cameBack(state, turn)
      break
    case "request":
      hearing(turn)
      requested(turn, event.exchange, event.message)
      break
    case "reply":
      hearing(turn)
      replied(turn, event.exchange, event.message)
      break
    case "no-reply":
      replied(turn, event.exchange, { kind: "nothing", reason: event.reason })
      break
    case "timer":
      due(turn, event.timer)
      break
    case "peers":
      setPeers(turn, event.peers)
      break
    case "meta":
      describe(turn, event.meta)
      break
    case "sync":
      syncWith(turn, event.node)
      break
    case "verify":
      verify(turn, event)
      break
    case "leave":
      leave(turn)
      break
    default:
      return unreachable(event)
  }
  gossipLater(turn)
  return [turn.draft, turn.effects]
}

/** By gossip: with whole tables everything has come. */
function cameBack(before: State, turn: Turn): void {
  for (const effect of turn.effects) {
    // Its own word decides whether it is so far.
    if (effect.kind === "refused" && effect.what === "incarnation-too-high") catchUp(turn, effect.node ?? "")
    if (effect.kind !== "member-event" || effect.event !== "join") continue
    if (before.nodes.get(effect.node.name)?.state === "dead") catchUp(turn, effect.node.name)
  }
}

function start(turn: Turn): void {
  const { draft, nowMs, random } = turn
  const { probeIntervalMs, gossipIntervalMs, pushPullIntervalMs } = draft.settings
  introduce(turn)
  draft.nextProbeMs = nowMs + probeIntervalMs
  setTimer(turn, "probe", probeIntervalMs)
  draft.nextGossipMs = nowMs + gossipIntervalMs
  // A random part keeps nodes that started together from syncing together.
  if (pushPullIntervalMs > 0) setTimer(turn, "push-pull", pushPullIntervalMs * (1 + random.u32() / 2 ** 32))
}

/** Tells everybody what this node now says about itself, unless it is the same as before. */
function describe(turn: Turn, meta: Uint8Array): void {
  const { draft } = turn
  if (sameBytes(draft.meta, meta)) return
  draft.meta = meta
  if (draft.leaving === "no") introduce(turn)
}

function heard(turn: Turn, message: PacketMessage, from: Endpoint): void {
  switch (message.kind) {
    case "ping":
      return pinged(turn, message, from)
    case "indirect-ping":
      return askedToPing(turn, message, from)
    case "ack":
      return acked(turn, message)
    case "nack":
      return nacked(turn, message)
    case "alive":
      return alive(turn, message)
    case "suspect":
      return suspect(turn, message)
    case "dead":
      return dead(turn, message)
    case "user":
      return // for applications on top of memberlist; MetalLB has none
    default:
      return unreachable(message)
  }
}

/** By the part of a timer's name before the slash; what is behind it says whose it is. */
const timers: Readonly<Record<string, (turn: Turn, whose: string) => void>> = {
  probe: probeTick,
  "probe-timeout": probeTimeout,
  "probe-deadline": probeDeadline,
  gossip,
  "push-pull": syncTick,
  suspicion: suspicionOver,
  relay: (turn, seqNo) => relayTimer(turn, Number(seqNo)),
  verify: (turn, seqNo) => verifyTimer(turn, Number(seqNo)),
  unverified: (turn, seqNo) => unverified(turn, Number(seqNo)),
  join: joinRound,
  return: comeBack,
  leave: (turn) => endLeave(turn, false),
}

function due(turn: Turn, timer: string): void {
  const slash = timer.indexOf("/")
  const name = slash < 0 ? timer : timer.slice(0, slash)
  timers[name]?.(turn, timer.slice(name.length + 1))
}

/**
 * Sets the timer for waiting broadcasts, at memberlist's interval. While there are none, there is no timer: it would wake
 * the node up for nothing.
 */
function gossipLater(turn: Turn): void {
  const { draft, nowMs } = turn
  if (draft.gossiping || draft.queue.length === 0) return
  const { gossipIntervalMs } = draft.settings
  const passed = Math.max(0, Math.ceil((nowMs - draft.nextGossipMs) / gossipIntervalMs))
  draft.nextGossipMs += passed * gossipIntervalMs
  draft.gossiping = true
  setTimer(turn, "gossip", draft.nextGossipMs - nowMs)
}

/** Sends waiting broadcasts to a few random nodes, also to those that died lately. Nodes that have left get none. */
function gossip(turn: Turn): void {
  const { draft, nowMs, random } = turn
  const { gossipIntervalMs, gossipNodes, gossipToTheDeadMs } = draft.settings
  draft.gossiping = false
  draft.nextGossipMs += gossipIntervalMs
  const reachable = [...draft.nodes.values()].filter(
    ({ name, state, changedMs }) =>
      name !== draft.name &&
      (state === "alive" || state === "suspect" || (state === "dead" && nowMs - changedMs <= gossipToTheDeadMs)),
  )
  for (const node of pickRandom(reachable, gossipNodes, random)) {
    const messages = drawBroadcasts(turn, 0)
    if (messages.length === 0) return
    const payload = encodeCompound(messages)
    turn.effects.push({ kind: "send", to: endpointOf(node), payload, checksum: takesChecksum(node) })
  }
}

/**
 * This node leaves. From now on it contradicts nothing that is said about it, except a suspicion that comes before its
 * good-bye was sent.
 */
function leave(turn: Turn): void {
  const { draft } = turn
  turn.effects.push({ kind: "cancel-timer", timer: "return" })
  if (draft.leaving === "done") return void turn.effects.push({ kind: "left", complete: true })
  if (draft.leaving === "under way") return
  draft.leaving = "under way"
  draft.round = undefined
  turn.effects.push({ kind: "cancel-timer", timer: "join" })
  const self = draft.nodes.get(draft.name)
  if (self) dead(turn, { kind: "dead", node: draft.name, from: draft.name, incarnation: self.incarnation })
  const others = [...draft.nodes.values()].some((node) => node.name !== draft.name && isMember(node))
  if (others) setTimer(turn, "leave", LEAVE_MS)
  else endLeave(turn, true)
}

function unreachable(value: never): never {
  throw new Error(`no such case: ${JSON.stringify(value)}`)
}
