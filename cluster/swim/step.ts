import type { GossipUdpMessage } from "../../protocols/memberlist/message.ts"
import { encodeGossipCompoundMessage } from "../../protocols/memberlist/wrapping.ts"
import { recordInboundGossipTraffic } from "./isolation.ts"
import {
  onGossipMemberAliveMessage,
  rejoinGossipCluster,
  onGossipMemberDeadMessage,
  broadcastOwnAliveGossipMessage,
  areOptionalBytesEqual,
  onGossipMemberSuspectMessage,
  onGossipSuspicionTimeout,
} from "./membership.ts"
import {
  onGossipAck,
  onGossipIndirectPingRequest,
  onGossipIndirectPingNack,
  onGossipPing,
  handleGossipProbeTimeout,
  onGossipMemberProbeTick,
  onDirectPingTimeout,
  onGossipIndirectPingTimer,
  supportsGossipChecksum,
} from "./probe.ts"
import {
  type GossipProtocolEffect,
  type GossipIpAndPort,
  getNodeGossipEndpoint,
  type GossipProtocolEvent,
  isAliveOrSuspect,
  type RandomSource,
  type GossipProtocolState,
} from "./state.ts"
import {
  requestFullSyncWithRecoveredMember,
  joinMissingGossipPeers,
  onGossipTcpReplyOrFailure,
  onGossipTcpRequest,
  setExpectedGossipPeers,
  onGossipPushPullTick,
  startGossipPushPullWith,
} from "./sync.ts"
import { onMemberPingTimeout, startOnDemandGossipMemberPing, waitForLateGossipAck } from "./verify.ts"
import {
  createGossipStateMachineContext,
  takeGossipBroadcastsForPacket,
  finishLeavingGossipCluster,
  pickRandom,
  setGossipProtocolTimer,
  type GossipStateMachineContext,
} from "./step-context.ts"

/** Timeout for sending the leave message, as in MetalLB. */
const LEAVE_MS = 1000

/** Applies an event to the gossip state machine and returns the next state and effects. Deterministic; never modifies `state`. */
export function stepGossipStateMachine(
  state: GossipProtocolState,
  event: GossipProtocolEvent,
  nowMs: number,
  random: RandomSource,
): [GossipProtocolState, readonly GossipProtocolEffect[]] {
  const context = createGossipStateMachineContext(state, nowMs, random)
  switch (event.kind) {
    case "start":
      start(context)
      break
    case "packet":
      recordInboundGossipTraffic(context)
      for (const message of event.messages) onMessage(context, message, event.from)
      syncWithReturnedNodes(state, context)
      break
    case "request":
      recordInboundGossipTraffic(context)
      onGossipTcpRequest(context, event.exchange, event.message)
      break
    case "reply":
      recordInboundGossipTraffic(context)
      onGossipTcpReplyOrFailure(context, event.exchange, event.message)
      // A peer's TCP reply may list this node as dead, for example after a restart.
      // If so, broadcast "alive" now, before this node starts to announce addresses.
      if (context.draft.incarnation > state.incarnation) sendBroadcasts(context)
      break
    case "no-reply":
      onGossipTcpReplyOrFailure(context, event.exchange, { kind: "nothing", reason: event.reason })
      break
    case "timer":
      onTimer(context, event.timer)
      break
    case "peers":
      setExpectedGossipPeers(context, event.peers)
      break
    case "meta":
      updateMeta(context, event.meta)
      break
    case "sync":
      startGossipPushPullWith(context, event.node)
      break
    case "verify":
      startOnDemandGossipMemberPing(context, event)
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
function syncWithReturnedNodes(before: GossipProtocolState, context: GossipStateMachineContext): void {
  for (const effect of context.effects) {
    // Gossip about a node was rejected as possibly forged. So ask that node directly for its state.
    if (effect.kind === "refused" && effect.reason === "incarnation-too-high")
      requestFullSyncWithRecoveredMember(context, effect.node ?? "")
    if (effect.kind !== "member-event" || effect.event !== "join") continue
    if (before.nodes.get(effect.node.name)?.state === "dead")
      requestFullSyncWithRecoveredMember(context, effect.node.name)
  }
}

function start(context: GossipStateMachineContext): void {
  const { draft, nowMs, random } = context
  const { probeIntervalMs, gossipIntervalMs, pushPullIntervalMs } = draft.settings
  broadcastOwnAliveGossipMessage(context)
  draft.nextProbeMs = nowMs + probeIntervalMs
  setGossipProtocolTimer(context, "probe", probeIntervalMs)
  draft.nextGossipMs = nowMs + gossipIntervalMs
  // Jitter keeps nodes that started together from running their gossip push/pull at the same time.
  if (pushPullIntervalMs > 0)
    setGossipProtocolTimer(context, "push-pull", pushPullIntervalMs * (1 + random.u32() / 2 ** 32))
}

/** Broadcasts this node's metadata if it has changed. */
function updateMeta(context: GossipStateMachineContext, meta: Uint8Array): void {
  const { draft } = context
  if (areOptionalBytesEqual(draft.meta, meta)) return
  draft.meta = meta
  if (draft.leaving === "no") broadcastOwnAliveGossipMessage(context)
}

function onMessage(context: GossipStateMachineContext, message: GossipUdpMessage, from: GossipIpAndPort): void {
  switch (message.kind) {
    case "ping":
      return onGossipPing(context, message, from)
    case "indirect-ping":
      return onGossipIndirectPingRequest(context, message, from)
    case "ack":
      return onGossipAck(context, message)
    case "nack":
      return onGossipIndirectPingNack(context, message)
    case "alive":
      return onGossipMemberAliveMessage(context, message)
    case "suspect":
      return onGossipMemberSuspectMessage(context, message)
    case "dead":
      return onGossipMemberDeadMessage(context, message)
    case "user":
      return // Ignore memberlist's `user` messages, which carry application data. MetalLB sends none.
    default:
      return throwUnhandled(message)
  }
}

/** The handlers by timer name. For a name such as `suspicion/node-a`, the part after the slash is passed to the handler. */
const timers: Readonly<Record<string, (context: GossipStateMachineContext, nodeName: string) => void>> = {
  probe: onGossipMemberProbeTick,
  "probe-timeout": onDirectPingTimeout,
  "probe-deadline": handleGossipProbeTimeout,
  gossip: onGossipTick,
  "push-pull": onGossipPushPullTick,
  suspicion: onGossipSuspicionTimeout,
  relay: (context, seqNo) => onGossipIndirectPingTimer(context, Number(seqNo)),
  verify: (context, seqNo) => waitForLateGossipAck(context, Number(seqNo)),
  unverified: (context, seqNo) => onMemberPingTimeout(context, Number(seqNo)),
  join: joinMissingGossipPeers,
  return: rejoinGossipCluster,
  leave: (context) => finishLeavingGossipCluster(context, false),
}

function onTimer(context: GossipStateMachineContext, timer: string): void {
  const slash = timer.indexOf("/")
  const name = slash < 0 ? timer : timer.slice(0, slash)
  timers[name]?.(context, timer.slice(name.length + 1))
}

/** Starts the gossip timer if broadcasts are queued. The timer does not run while the queue is empty, which saves wake-ups. */
function scheduleGossip(context: GossipStateMachineContext): void {
  const { draft, nowMs } = context
  if (draft.isGossiping || draft.queue.length === 0) return
  const { gossipIntervalMs } = draft.settings
  const passed = Math.max(0, Math.ceil((nowMs - draft.nextGossipMs) / gossipIntervalMs))
  draft.nextGossipMs += passed * gossipIntervalMs
  draft.isGossiping = true
  setGossipProtocolTimer(context, "gossip", draft.nextGossipMs - nowMs)
}

function onGossipTick(context: GossipStateMachineContext): void {
  const { draft } = context
  draft.isGossiping = false
  draft.nextGossipMs += draft.settings.gossipIntervalMs
  sendBroadcasts(context)
}

/** Sends queued broadcasts to a few random nodes, including recently dead ones, but not those that have left. */
function sendBroadcasts(context: GossipStateMachineContext): void {
  const { draft, nowMs, random } = context
  const { gossipNodes, gossipToTheDeadMs } = draft.settings
  const reachable = [...draft.nodes.values()].filter(
    ({ name, state, changedMs }) =>
      name !== draft.name &&
      (state === "alive" || state === "suspect" || (state === "dead" && nowMs - changedMs <= gossipToTheDeadMs)),
  )
  for (const node of pickRandom(reachable, gossipNodes, random)) {
    const messages = takeGossipBroadcastsForPacket(context, 0)
    if (messages.length === 0) return
    const payload = encodeGossipCompoundMessage(messages)
    context.effects.push({
      kind: "send",
      to: getNodeGossipEndpoint(node),
      payload,
      hasChecksum: supportsGossipChecksum(node),
    })
  }
}

/** Starts leaving the gossip cluster gracefully. From now on, this node does not contradict messages that declare it dead. */
function leave(context: GossipStateMachineContext): void {
  const { draft } = context
  context.effects.push({ kind: "cancel-timer", timer: "return" })
  if (draft.leaving === "done") return void context.effects.push({ kind: "left", isComplete: true })
  if (draft.leaving === "in-progress") return
  draft.leaving = "in-progress"
  draft.round = undefined
  context.effects.push({ kind: "cancel-timer", timer: "join" })
  const self = draft.nodes.get(draft.name)
  if (self)
    onGossipMemberDeadMessage(context, {
      kind: "dead",
      node: draft.name,
      from: draft.name,
      incarnation: self.incarnation,
    })
  const hasOtherMembers = [...draft.nodes.values()].some((node) => node.name !== draft.name && isAliveOrSuspect(node))
  if (hasOtherMembers) setGossipProtocolTimer(context, "leave", LEAVE_MS)
  else finishLeavingGossipCluster(context, true)
}

function throwUnhandled(value: never): never {
  throw new Error(`unhandled case: ${JSON.stringify(value)}`)
}
