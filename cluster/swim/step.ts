import type { GossipUdpMessage } from "../../protocols/memberlist/message.ts"
import { encodeCompound } from "../../protocols/memberlist/wrapping.ts"
import { recordInboundTraffic } from "./isolation.ts"
import {
  onAlive,
  rejoin,
  onDead,
  broadcastAlive,
  areOptionalBytesEqual,
  onSuspect,
  onSuspicionTimeout,
} from "./membership.ts"
import {
  onAck,
  onIndirectPing,
  onNack,
  onPing,
  onProbeDeadline,
  onProbeTick,
  onProbeTimeout,
  onRelayTimer,
  supportsChecksum,
} from "./probe.ts"
import {
  type SwimEffect,
  type GossipIpAndPort,
  getNodeEndpoint,
  type SwimEvent,
  isLive,
  type RandomSource,
  type SwimState,
} from "./state.ts"
import {
  requestCatchUpSync,
  runJoinRound,
  onStreamReply,
  onGossipTcpRequest,
  setPeers,
  onSyncTick,
  syncWith,
} from "./sync.ts"
import { onVerifyTimeout, verifyMember, onVerifyTimer } from "./verify.ts"
import {
  createStepContext,
  takePendingBroadcasts,
  completeLeave,
  pickRandom,
  setTimer,
  type StepContext,
} from "./step-context.ts"

/** Timeout for sending the leave message, as in MetalLB. */
const LEAVE_MS = 1000

/** Applies an event to the gossip state machine and returns the next state and effects. Deterministic; never modifies `state`. */
export function stepSwim(
  state: SwimState,
  event: SwimEvent,
  nowMs: number,
  random: RandomSource,
): [SwimState, readonly SwimEffect[]] {
  const context = createStepContext(state, nowMs, random)

  switch (event.kind) {
    case "start":
      start(context)
      break
    case "packet":
      recordInboundTraffic(context)
      for (const message of event.messages) onMessage(context, message, event.from)
      syncWithReturnedNodes(state, context)
      break
    case "request":
      recordInboundTraffic(context)
      onGossipTcpRequest(context, event.exchange, event.message)
      break
    case "reply":
      recordInboundTraffic(context)
      onStreamReply(context, event.exchange, event.message)
      // A peer's TCP reply may list this node as dead, for example after a restart.
      // If so, broadcast "alive" now, before this node starts to announce addresses.
      if (context.draft.incarnation > state.incarnation) sendBroadcasts(context)
      break
    case "no-reply":
      onStreamReply(context, event.exchange, { kind: "nothing", reason: event.reason })
      break
    case "timer":
      onTimer(context, event.timer)
      break
    case "peers":
      setPeers(context, event.peers)
      break
    case "alone":
      context.draft.isAlone = event.isAlone
      break
    case "meta":
      updateMeta(context, event.meta)
      break
    case "sync":
      syncWith(context, event.node)
      break
    case "verify":
      verifyMember(context, event)
      break
    case "leave":
      leave(context)
      break
    default:
      return throwUnhandled(event)
  }

  scheduleGossip(context)
  return [context.draft, context.effects]
}

/** Exchanges member lists (push/pull) with each node that was considered dead and is now alive again. */
function syncWithReturnedNodes(before: SwimState, context: StepContext): void {
  for (const effect of context.effects) {
    // Gossip about a node was rejected as possibly forged. So ask that node directly for its state.
    if (effect.kind === "refused" && effect.reason === "incarnation-too-high")
      requestCatchUpSync(context, effect.node ?? "")
    if (effect.kind !== "member-event" || effect.event !== "join") continue
    if (before.nodes.get(effect.node.name)?.state === "dead") requestCatchUpSync(context, effect.node.name)
  }
}

function start(context: StepContext): void {
  const { draft, nowMs, random } = context
  const { probeIntervalMs, gossipIntervalMs, pushPullIntervalMs } = draft.settings
  broadcastAlive(context)
  draft.nextProbeMs = nowMs + probeIntervalMs
  setTimer(context, "probe", probeIntervalMs)
  draft.nextGossipMs = nowMs + gossipIntervalMs
  // Jitter keeps nodes that started together from running their gossip push/pull at the same time.
  if (pushPullIntervalMs > 0) setTimer(context, "push-pull", pushPullIntervalMs * (1 + random.u32() / 2 ** 32))
}

/** Broadcasts this node's metadata if it has changed. */
function updateMeta(context: StepContext, meta: Uint8Array): void {
  const { draft } = context
  if (areOptionalBytesEqual(draft.meta, meta)) return
  draft.meta = meta
  if (draft.leaving === "no") broadcastAlive(context)
}

function onMessage(context: StepContext, message: GossipUdpMessage, from: GossipIpAndPort): void {
  switch (message.kind) {
    case "ping":
      return onPing(context, message, from)
    case "indirect-ping":
      return onIndirectPing(context, message, from)
    case "ack":
      return onAck(context, message)
    case "nack":
      return onNack(context, message)
    case "alive":
      return onAlive(context, message)
    case "suspect":
      return onSuspect(context, message)
    case "dead":
      return onDead(context, message)
    case "user":
      return // Ignore memberlist's `user` messages, which carry application data. MetalLB sends none.
    default:
      return throwUnhandled(message)
  }
}

/** The handlers by timer name. For a name such as `suspicion/node-a`, the part after the slash is passed to the handler. */
const timers: Readonly<Record<string, (context: StepContext, nodeName: string) => void>> = {
  probe: onProbeTick,
  "probe-timeout": onProbeTimeout,
  "probe-deadline": onProbeDeadline,
  gossip: onGossipTick,
  "push-pull": onSyncTick,
  suspicion: onSuspicionTimeout,
  relay: (context, seqNo) => onRelayTimer(context, Number(seqNo)),
  verify: (context, seqNo) => onVerifyTimer(context, Number(seqNo)),
  unverified: (context, seqNo) => onVerifyTimeout(context, Number(seqNo)),
  join: runJoinRound,
  return: rejoin,
  leave: (context) => completeLeave(context, false),
}

function onTimer(context: StepContext, timer: string): void {
  const slash = timer.indexOf("/")
  const name = slash < 0 ? timer : timer.slice(0, slash)
  timers[name]?.(context, timer.slice(name.length + 1))
}

/** Starts the gossip timer if broadcasts are queued. The timer does not run while the queue is empty, which saves wake-ups. */
function scheduleGossip(context: StepContext): void {
  const { draft, nowMs } = context
  if (draft.isGossiping || draft.queue.length === 0) return
  const { gossipIntervalMs } = draft.settings
  const passed = Math.max(0, Math.ceil((nowMs - draft.nextGossipMs) / gossipIntervalMs))
  draft.nextGossipMs += passed * gossipIntervalMs
  draft.isGossiping = true
  setTimer(context, "gossip", draft.nextGossipMs - nowMs)
}

function onGossipTick(context: StepContext): void {
  const { draft } = context
  draft.isGossiping = false
  draft.nextGossipMs += draft.settings.gossipIntervalMs
  sendBroadcasts(context)
}

/** Sends queued broadcasts to a few random nodes, including recently dead ones, but not those that have left. */
function sendBroadcasts(context: StepContext): void {
  const { draft, nowMs, random } = context
  const { gossipNodes, gossipToTheDeadMs } = draft.settings
  const reachable = [...draft.nodes.values()].filter(
    ({ name, state, changedMs }) =>
      name !== draft.name &&
      (state === "alive" || state === "suspect" || (state === "dead" && nowMs - changedMs <= gossipToTheDeadMs)),
  )
  for (const node of pickRandom(reachable, gossipNodes, random)) {
    const messages = takePendingBroadcasts(context, 0)
    if (messages.length === 0) return
    const payload = encodeCompound(messages)
    context.effects.push({
      kind: "send",
      to: getNodeEndpoint(node),
      payload,
      hasChecksum: supportsChecksum(node),
    })
  }
}

/** Starts leaving the gossip cluster gracefully. From now on, this node does not contradict messages that declare it dead. */
function leave(context: StepContext): void {
  const { draft } = context
  context.effects.push({ kind: "cancel-timer", timer: "return" })
  if (draft.leaving === "done") return void context.effects.push({ kind: "left", isComplete: true })
  if (draft.leaving === "in-progress") return
  draft.leaving = "in-progress"
  draft.round = undefined
  context.effects.push({ kind: "cancel-timer", timer: "join" })
  const self = draft.nodes.get(draft.name)
  if (self)
    onDead(context, {
      kind: "dead",
      node: draft.name,
      from: draft.name,
      incarnation: self.incarnation,
    })
  const hasOtherMembers = [...draft.nodes.values()].some((node) => node.name !== draft.name && isLive(node))
  if (hasOtherMembers) setTimer(context, "leave", LEAVE_MS)
  else completeLeave(context, true)
}

function throwUnhandled(value: never): never {
  throw new Error(`unhandled case: ${JSON.stringify(value)}`)
}
