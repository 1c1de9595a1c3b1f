import { ipToBytes } from "../../protocols/ip.ts"
import {
  encodeGossipUdpMessage,
  type GossipUdpMessage,
  type GossipPing,
  type GossipPushPullMemberEntry,
  type GossipTcpMessage,
} from "../../protocols/memberlist/message.ts"
import { encodeGossipCompoundMessage } from "../../protocols/memberlist/wrapping.ts"
import { type GossipBroadcast, takeGossipBroadcastBatch } from "./broadcasts.ts"
import { computeGossipRetransmitLimit } from "./formulas.ts"
import type {
  GossipProtocolEffect,
  GossipIpAndPort,
  GossipMemberRecord,
  GossipStreamPurpose,
  RandomSource,
  GossipRejectionReason,
  IndirectGossipPing,
  GossipProtocolState,
  SuspectedGossipMember,
} from "./state.ts"

type Mutable<T> = { -readonly [K in keyof T]: T[K] }
type Draft = Omit<
  Mutable<GossipProtocolState>,
  "nodes" | "ring" | "suspicions" | "queue" | "relays" | "verifications" | "exchanges"
> & {
  nodes: Map<string, GossipMemberRecord>
  ring: string[]
  suspicions: Map<string, SuspectedGossipMember>
  queue: GossipBroadcast[]
  relays: Map<number, IndirectGossipPing>
  verifications: Map<number, string>
  exchanges: Map<string, GossipStreamPurpose>
}

/** The context in which the SWIM state machine handles one event: a mutable copy of the state, and the effects so far. */
export interface GossipStateMachineContext {
  readonly draft: Draft
  readonly effects: GossipProtocolEffect[]
  readonly nowMs: number
  readonly random: RandomSource
}

export function createGossipStateMachineContext(
  state: GossipProtocolState,
  nowMs: number,
  random: RandomSource,
): GossipStateMachineContext {
  const draft: Draft = {
    ...state,
    nodes: new Map(state.nodes),
    ring: [...state.ring],
    suspicions: new Map(state.suspicions),
    queue: [...state.queue],
    relays: new Map(state.relays),
    verifications: new Map(state.verifications),
    exchanges: new Map(state.exchanges),
  }
  return { draft, effects: [], nowMs, random }
}

export function getOwnGossipIpBytes(context: GossipStateMachineContext): Uint8Array {
  return ipToBytes(context.draft.advertise.address)
}

/** Returns this node's address, port and name, as the source fields of a ping. */
export function getSourceFieldsForGossipPing(
  context: GossipStateMachineContext,
): Pick<GossipPing, "sourceAddr" | "sourcePort" | "sourceNode"> {
  const { advertise, name } = context.draft
  return { sourceAddr: getOwnGossipIpBytes(context), sourcePort: advertise.port, sourceNode: name }
}

export function takeNextPingSequenceNumber(context: GossipStateMachineContext): number {
  context.draft.seqNo = (context.draft.seqNo + 1) >>> 0
  return context.draft.seqNo
}

export function setGossipProtocolTimer(context: GossipStateMachineContext, timer: string, afterMs: number): void {
  context.effects.push({ kind: "set-timer", timer, afterMs: Math.max(0, afterMs) })
}

export function rejectGossipMessage(
  context: GossipStateMachineContext,
  reason: GossipRejectionReason,
  detail: string,
): void {
  context.effects.push({ kind: "refused", reason, detail })
}

/** Opens a gossip TCP connection and sends `message`. The result arrives as a `reply` or `no-reply` event. */
export function openGossipStream(
  context: GossipStateMachineContext,
  purpose: GossipStreamPurpose,
  to: GossipIpAndPort,
  message: GossipTcpMessage,
  timeoutMs: number,
): void {
  const exchange = `out/${++context.draft.opened}`
  context.draft.exchanges.set(exchange, purpose)
  context.effects.push({ kind: "open", exchange, to, message, timeoutMs })
}

/** Sends a message with as many piggybacked broadcasts as fit. */
export function sendWithPiggybackedGossip(
  context: GossipStateMachineContext,
  to: GossipIpAndPort,
  message: GossipUdpMessage,
): void {
  const first = encodeGossipUdpMessage(message)
  const parts = [first, ...takeGossipBroadcastsForPacket(context, first.length)]
  context.effects.push({ kind: "send", to, payload: encodeGossipCompoundMessage(parts), hasChecksum: false })
}

/** Takes as many queued broadcasts as fit into a UDP packet that already holds `usedBytes`. */
export function takeGossipBroadcastsForPacket(context: GossipStateMachineContext, usedBytes: number): Uint8Array[] {
  const { draft } = context
  const budget = draft.settings.udpBufferBytes - usedBytes - 2 - draft.overheadBytes
  const taken = takeGossipBroadcastBatch(
    draft.queue,
    budget,
    computeGossipRetransmitLimit(draft.settings.retransmitMult, draft.nodes.size),
  )
  draft.queue = taken.queue
  if (taken.finished.some(({ isLeave }) => isLeave)) finishLeavingGossipCluster(context, true)
  return taken.messages
}

export function finishLeavingGossipCluster(context: GossipStateMachineContext, isComplete: boolean): void {
  if (context.draft.leaving !== "in-progress") return
  context.draft.leaving = "done"
  context.effects.push({ kind: "cancel-timer", timer: "leave" }, { kind: "left", isComplete })
}

/** Picks up to `count` distinct candidates at random. */
export function pickRandom<T>(candidates: readonly T[], count: number, random: RandomSource): T[] {
  const rest = [...candidates]
  shuffle(rest, random, count)
  return rest.slice(0, count)
}

/** Shuffles the first `count` positions in place (Fisher–Yates). */
export function shuffle(items: unknown[], random: RandomSource, count = items.length): void {
  for (let i = 0; i < Math.min(count, items.length - 1); i++) {
    const j = i + (random.u32() % (items.length - i))
    ;[items[i], items[j]] = [items[j], items[i]]
  }
}

export const gossipMemberStatesByWireCode = ["alive", "suspect", "dead", "left"] as const
export const listGossipPushPullMemberEntries = (context: GossipStateMachineContext): GossipPushPullMemberEntry[] =>
  [...context.draft.nodes.values()].map(toPushPullNode)

/** A cache of gossip members in their wire format. An unchanged member keeps the same object, so `===` detects changes. */
const entries = new WeakMap<GossipMemberRecord, GossipPushPullMemberEntry>()
function toPushPullNode(node: GossipMemberRecord): GossipPushPullMemberEntry {
  const { name, addr, port, meta, vsn, incarnation, state } = node
  const known = entries.get(node)
  if (known !== undefined) return known
  const entry = { name, addr, port, meta, incarnation, state: gossipMemberStatesByWireCode.indexOf(state), vsn }
  entries.set(node, entry)
  return entry
}
