import { ipToBytes } from "../../protocols/ip.ts"
import {
  encodeMessage,
  type GossipUdpMessage,
  type GossipPing,
  type PushPullNode,
  type GossipTcpMessage,
} from "../../protocols/memberlist/message.ts"
import { encodeCompound } from "../../protocols/memberlist/wrapping.ts"
import { type Broadcast, takeBroadcasts } from "./broadcasts.ts"
import { computeRetransmitLimit } from "./formulas.ts"
import type {
  SwimEffect,
  GossipIpAndPort,
  SwimNode,
  StreamPurpose,
  RandomSource,
  GossipRejection,
  PingRelay,
  SwimState,
  SwimSuspicion,
} from "./state.ts"

type Mutable<T> = { -readonly [K in keyof T]: T[K] }
type Draft = Omit<Mutable<SwimState>, "ring" | "suspicions" | "queue" | "relays" | "verifications" | "exchanges"> & {
  ring: string[]
  suspicions: Map<string, SwimSuspicion>
  queue: Broadcast[]
  relays: Map<number, PingRelay>
  verifications: Map<number, string>
  exchanges: Map<string, StreamPurpose>
}

/** The context in which the SWIM state machine handles one event: a mutable copy of the state, and the effects so far. */
export interface StepContext {
  readonly draft: Draft
  readonly effects: SwimEffect[]
  readonly nowMs: number
  readonly random: RandomSource
  /** See `editNodes`. */
  copiedNodes?: Map<string, SwimNode>
}

export function createStepContext(state: SwimState, nowMs: number, random: RandomSource): StepContext {
  const draft: Draft = {
    ...state,
    ring: [...state.ring],
    suspicions: new Map(state.suspicions),
    queue: [...state.queue],
    relays: new Map(state.relays),
    verifications: new Map(state.verifications),
    exchanges: new Map(state.exchanges),
  }
  return { draft, effects: [], nowMs, random }
}

/** Returns the draft's members for a change. They are copied only now, because they are many, and most events change none. */
export function editNodes(context: StepContext): Map<string, SwimNode> {
  context.copiedNodes ??= new Map(context.draft.nodes)
  context.draft.nodes = context.copiedNodes
  return context.copiedNodes
}

export function getOwnAddress(context: StepContext): Uint8Array {
  return ipToBytes(context.draft.advertise.address)
}

/** Returns this node's address, port and name, as the source fields of a ping. */
export function getPingSource(context: StepContext): Pick<GossipPing, "sourceAddr" | "sourcePort" | "sourceNode"> {
  const { advertise, name } = context.draft
  return { sourceAddr: getOwnAddress(context), sourcePort: advertise.port, sourceNode: name }
}

export function takeNextSeqNo(context: StepContext): number {
  context.draft.seqNo = (context.draft.seqNo + 1) >>> 0
  return context.draft.seqNo
}

export function setTimer(context: StepContext, timer: string, afterMs: number): void {
  context.effects.push({ kind: "set-timer", timer, afterMs: Math.max(0, afterMs) })
}

export function rejectMessage(context: StepContext, reason: GossipRejection, detail: string): void {
  context.effects.push({ kind: "refused", reason, detail })
}

/** Opens a gossip TCP connection and sends `message`. The result arrives as a `reply` or `no-reply` event. */
export function openStream(
  context: StepContext,
  purpose: StreamPurpose,
  to: GossipIpAndPort,
  message: GossipTcpMessage,
  timeoutMs: number,
): void {
  const exchange = `out/${++context.draft.opened}`
  context.draft.exchanges.set(exchange, purpose)
  context.effects.push({ kind: "open", exchange, to, message, timeoutMs })
}

/** Sends a message with as many piggybacked broadcasts as fit. */
export function sendWithGossip(context: StepContext, to: GossipIpAndPort, message: GossipUdpMessage): void {
  const first = encodeMessage(message)
  const parts = [first, ...takePendingBroadcasts(context, first.length)]
  context.effects.push({ kind: "send", to, payload: encodeCompound(parts), hasChecksum: false })
}

/** Takes as many queued broadcasts as fit into a UDP packet that already holds `usedBytes`. */
export function takePendingBroadcasts(context: StepContext, usedBytes: number): Uint8Array[] {
  const { draft } = context
  const budget = draft.settings.udpBufferBytes - usedBytes - 2 - draft.overheadBytes
  const taken = takeBroadcasts(
    draft.queue,
    budget,
    computeRetransmitLimit(draft.settings.retransmitMult, draft.nodes.size),
  )
  draft.queue = taken.queue
  if (taken.finished.some(({ isLeave }) => isLeave)) completeLeave(context, true)
  return taken.messages
}

export function completeLeave(context: StepContext, isComplete: boolean): void {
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

export const nodeStateCodes = ["alive", "suspect", "dead", "left"] as const
export const listPushPullNodes = (context: StepContext): PushPullNode[] =>
  [...context.draft.nodes.values()].map(toPushPullNode)

/** A cache of gossip members in their wire format. An unchanged member keeps the same object, so `===` detects changes. */
const entries = new WeakMap<SwimNode, PushPullNode>()
function toPushPullNode(node: SwimNode): PushPullNode {
  const { name, addr, port, meta, vsn, incarnation, state } = node
  const known = entries.get(node)
  if (known !== undefined) return known
  const entry = { name, addr, port, meta, incarnation, state: nodeStateCodes.indexOf(state), vsn }
  entries.set(node, entry)
  return entry
}
