import {
  type AliveMessage,
  type DeadMessage,
  encodeMessage,
  type GossipUdpMessage,
  type PushPullNode,
  type SuspectMessage,
} from "../../protocols/memberlist/message.ts"
import { memberlistLimits, memberlistVersionBytes } from "../../protocols/memberlist/numbers.ts"
import { countConfirmations, suspicionLeftMs, suspicionRange } from "./formulas.ts"
import { adjustHealthScore } from "./health.ts"
import { computeMaxIncarnation, maxIncarnation, spendIncarnationBudget } from "./incarnations.ts"
import { formatNodeAddress, type GossipIpAndPort, getNodeEndpoint, isLive, swimLimits, type SwimNode } from "./state.ts"
import {
  completeLeave,
  editNodes,
  getOwnAddress,
  rejectMessage,
  setTimer,
  type StepContext,
  nodeStateCodes,
} from "./step-context.ts"

/**
 * Updates the member table from gossip messages that declare a node alive, suspect or dead. Each message carries the node's
 * incarnation number, a version counter. The higher number wins. In a tie, dead overrides suspect, and suspect overrides alive.
 */

/**
 * Handles a gossip message that says that a node is alive.
 * - `isBootstrap` is true if this node generated the message.
 * - `isVerified` is true if the message came from a trusted source, over a TCP connection that this node opened.
 */
export function onAlive(
  context: StepContext,
  message: AliveMessage,
  { isBootstrap = false, isVerified = false } = {},
): void {
  const { draft } = context
  const port = message.port === 0 ? draft.advertise.port : message.port
  const isSelf = message.node === draft.name
  if (isSelf && draft.leaving !== "no") return
  const { addr, vsn = new Uint8Array() } = message
  // Reject a message whose version list has the wrong length.
  // Passing it on could crash MetalLB speakers or break their gossip (memberlist 0.5.1).
  if (vsn.length !== memberlistVersionBytes.length) return rejectMessage(context, "bad-versions", message.node)
  if (addr === undefined || formatNodeAddress(addr) === "") return rejectMessage(context, "bad-address", message.node)
  if ((message.meta?.length ?? 0) > memberlistLimits.metaBytes)
    return rejectMessage(context, "meta-too-long", message.node)
  const [pmin = 0, pmax = 0] = vsn
  if (pmin === 0 || pmax === 0 || pmin > pmax) return rejectMessage(context, "bad-versions", message.node)

  if (!isBootstrap && !isPlausible(context, message, isVerified)) return
  const known = draft.nodes.get(message.node) ?? admit(context, message, addr, port, vsn)
  if (!known) return rejectMessage(context, "table-full", message.node)
  const hasMoved = !areOptionalBytesEqual(known.addr, addr) || known.port !== port
  // A node may change its address only after leaving gossip. In any other state, a new address means a name conflict.
  if (hasMoved && known.state !== "left") {
    context.effects.push({ kind: "member-event", event: "conflict", node: { ...known, addr, port } })
    return
  }
  if (isSelf ? message.incarnation < known.incarnation : message.incarnation <= known.incarnation && !hasMoved) return
  dropSuspicion(context, message.node)

  if (isSelf && !isBootstrap) {
    const isSame =
      message.incarnation === known.incarnation &&
      areOptionalBytesEqual(known.meta, message.meta) &&
      areOptionalBytesEqual(known.vsn, vsn)
    if (!isSame) refute(context, known, message.incarnation)
    return
  }
  broadcast(context, message.node, { ...message, port })
  const { incarnation, meta } = message
  const changedMs = known.state === "alive" ? known.changedMs : context.nowMs
  const node = storeNode(context, { name: message.node, addr, port, meta, vsn, incarnation, state: "alive", changedMs })
  if (known.state === "dead" || known.state === "left") emitMemberEvent(context, "join", node)
  else if (!areOptionalBytesEqual(known.meta, meta)) emitMemberEvent(context, "update", node)
}

export function onSuspect(context: StepContext, message: SuspectMessage, isVerified = false): void {
  const { draft } = context
  const known = draft.nodes.get(message.node)
  if (!known || message.incarnation < known.incarnation || !isPlausible(context, message, isVerified)) return
  if (draft.suspicions.has(message.node)) {
    if (confirm(context, message)) broadcast(context, message.node, message)
    return
  }
  if (known.state !== "alive") return
  if (message.node === draft.name) return refute(context, known, message.incarnation)
  broadcast(context, message.node, message)
  storeNode(context, { ...known, incarnation: message.incarnation, state: "suspect", changedMs: context.nowMs })
  beginSuspicion(context, message)
}

/** Applies a gossip message that declares a node dead. If a node declares itself dead, it has left the cluster gracefully. */
export function onDead(context: StepContext, message: DeadMessage, isVerified = false): void {
  const { draft } = context
  const known = draft.nodes.get(message.node)
  if (!known || message.incarnation < known.incarnation || !isPlausible(context, message, isVerified)) return
  dropSuspicion(context, message.node)
  if (!isLive(known)) return
  const isSelf = message.node === draft.name
  if (isSelf && draft.leaving === "no") return refute(context, known, message.incarnation)
  broadcast(context, message.node, message, isSelf)
  const state = message.from === message.node ? "left" : "dead"
  const node: SwimNode = { ...known, incarnation: message.incarnation, state, changedMs: context.nowMs }
  storeNode(context, node)
  emitMemberEvent(context, "leave", node)
}

function isPlausible(
  context: StepContext,
  message: AliveMessage | SuspectMessage | DeadMessage,
  isVerified: boolean,
): boolean {
  const { draft, nowMs } = context
  const { node, incarnation } = message
  // Limit the length of node names. A compressed packet could otherwise inject a megabyte-long name that all members store.
  if (Math.max(node.length, "from" in message ? message.from.length : 0) > memberlistLimits.nameLength) {
    rejectMessage(context, "name-too-long", node)
    return false
  }
  if (incarnation <= computeMaxIncarnation(draft.name, node, draft.nodes.get(node), isVerified, nowMs)) return true
  const detail = `the gossip ${message.kind} message about ${node} has an implausibly high incarnation number (the version of the node's membership record): ${incarnation}`
  context.effects.push({ kind: "refused", reason: "incarnation-too-high", detail, node })
  return false
}

/**
 * Merges another node's gossip member list into this node's. A member listed as dead is only marked as suspect, so that it can
 * still prove that it is alive. `remote` is the other node's endpoint, if this node started the exchange of lists (push/pull).
 */
export function mergeRemoteState(context: StepContext, nodes: readonly PushPullNode[], remote?: GossipIpAndPort): void {
  const { name: self, peers } = context.draft
  const isRemote = ({ address, port }: GossipIpAndPort): boolean => address === remote?.address && port === remote.port
  // Check whether this node fetched the member list from the address of a known speaker Pod.
  // The list can include an entry about this node, and only such a speaker is trusted to supply that entry.
  const isConfiguredPeer = remote !== undefined && peers.some(isRemote)

  for (const { name, addr, port, meta, incarnation, state, vsn } of nodes) {
    // Decide whether to trust the entry's incarnation number (the version of the member's state), which could be
    // forged. An entry about another member is trusted only if this node fetched the list directly from that member.
    const isVerified =
      name === self ? isConfiguredPeer : isRemote(getNodeEndpoint({ addr: addr ?? new Uint8Array(), port }))
    switch (nodeStateCodes[state]) {
      case "alive":
        onAlive(context, { kind: "alive", node: name, addr, port, meta, incarnation, vsn }, { isVerified })
        break
      case "left":
        onDead(context, { kind: "dead", node: name, from: name, incarnation }, isVerified)
        break
      case "suspect":
      case "dead":
        onSuspect(context, { kind: "suspect", node: name, from: self, incarnation }, isVerified)
        break
      case undefined:
        rejectMessage(
          context,
          "unexpected-message",
          `a member list received by gossip gives node ${name} the unknown state ${state}`,
        )
    }
  }
}

/** Refutes false gossip about this node, such as a suspicion, by broadcasting an alive message with a higher incarnation. */
function refute(context: StepContext, self: SwimNode, accusation: number): void {
  const { draft } = context
  const next = Math.max(draft.incarnation, accusation) + 1
  if (next > maxIncarnation) return leaveTemporarily(context)
  draft.incarnation = next
  const node = { ...self, incarnation: next }
  adjustHealthScore(context, 1)
  storeNode(context, node)
  const { name, addr, port, meta, vsn, incarnation } = node
  // Queue the alive message with this node's IP address as its key, as memberlist does.
  // A new message replaces a queued message that has the same key, and all other messages use a node name as the key.
  // So this message and other messages about this node do not replace each other.
  broadcast(context, formatNodeAddress(addr), { kind: "alive", node: name, addr, port, meta, vsn, incarnation })
}

/** Broadcasts that this node is alive. Increments its incarnation number, so that older messages are superseded. */
export function broadcastAlive(context: StepContext): void {
  const { draft } = context
  const { port } = draft.advertise
  if (draft.incarnation >= maxIncarnation) return leaveTemporarily(context)
  const incarnation = ++draft.incarnation
  const addr = getOwnAddress(context)
  const { meta } = draft
  onAlive(
    context,
    { kind: "alive", node: draft.name, addr, port, meta, vsn: memberlistVersionBytes, incarnation },
    { isBootstrap: true },
  )
}

/**
 * Leaves the gossip cluster because this node's incarnation number (the version counter of its member state) has reached its
 * maximum. The node rejoins with the counter at 1 after the other members have forgotten it.
 */
function leaveTemporarily(context: StepContext): void {
  const { draft } = context
  if (draft.leaving !== "no") return
  const { gossipToTheDeadMs, probeIntervalMs } = draft.settings
  // Rejoin only after the other gossip members have forgotten this node, which takes `gossipToTheDeadMs` plus a round of probes.
  const awayMs = gossipToTheDeadMs + (draft.nodes.size + 5) * probeIntervalMs
  rejectMessage(
    context,
    "incarnations-used-up",
    `this node leaves the gossip cluster for ${Math.round(awayMs / 1000)} s to reset a gossip protocol counter (the incarnation number), which has reached its maximum`,
  )
  draft.leaving = "away"
  onDead(context, {
    kind: "dead",
    node: draft.name,
    from: draft.name,
    incarnation: draft.incarnation,
  })
  setTimer(context, "return", awayMs)
}

export function rejoin(context: StepContext): void {
  const { draft } = context
  if (draft.leaving !== "away") return
  draft.leaving = "no"
  draft.incarnation = 0
  editNodes(context).delete(draft.name)
  draft.ring = draft.ring.filter((name) => name !== draft.name)
  broadcastAlive(context)
}

/** Adds a node to the gossip member list, at a random position in the ping order. Returns undefined if the list is full. */
function admit(
  context: StepContext,
  { node: name, meta }: AliveMessage,
  addr: Uint8Array,
  port: number,
  vsn: Uint8Array,
): SwimNode | undefined {
  const { draft, random } = context
  const place = draft.ring.length
  // Limit the size of the gossip member list, because any host can add members if gossip is not encrypted.
  if (place >= Math.min(swimLimits.nodes, swimLimits.unknownMembers + 2 * draft.peers.length)) return undefined
  // Create the new member as `dead`. The caller marks the member as alive right after this function returns.
  const node = { name, addr, port, meta, vsn, incarnation: 0, state: "dead" as const, changedMs: -Infinity }
  const swap = place === 0 ? 0 : random.u32() % place
  draft.ring.push(name)
  const other = draft.ring[swap]
  if (other !== undefined && swap !== place) {
    draft.ring[swap] = name
    draft.ring[place] = other
  }
  return storeNode(context, node)
}

function storeNode(context: StepContext, update: Omit<SwimNode, "incarnationBudget">): SwimNode {
  const before = context.draft.nodes.get(update.name)
  const node: SwimNode = {
    ...update,
    incarnationBudget: spendIncarnationBudget(before, update.incarnation, context.nowMs),
  }
  editNodes(context).set(node.name, node)
  const isUnchanged =
    before?.state === node.state &&
    before.port === node.port &&
    areOptionalBytesEqual(before.addr, node.addr) &&
    areOptionalBytesEqual(before.meta, node.meta)
  if (!isUnchanged && context.effects.at(-1)?.kind !== "members-changed")
    context.effects.push({ kind: "members-changed" })
  return node
}

function emitMemberEvent(context: StepContext, event: "join" | "leave" | "update", node: SwimNode): void {
  context.effects.push({ kind: "member-event", event, node })
}

function broadcast(context: StepContext, key: string, message: GossipUdpMessage, isLeave = false): void {
  const { draft } = context
  const at = draft.queue.findIndex((waiting) => waiting.key === key)
  const [replaced] = at < 0 ? [] : draft.queue.splice(at, 1)
  const isAccusation = message.kind === "suspect" || (message.kind === "dead" && message.from !== message.node)
  draft.queue.push({
    key,
    bytes: encodeMessage(message),
    transmits: 0,
    order: ++draft.queued,
    isLeave,
    isAccusation,
  })
  if (replaced?.isLeave) completeLeave(context, true)
}

function beginSuspicion(context: StepContext, message: SuspectMessage): void {
  const { settings, nodes, suspicions } = context.draft
  const span = suspicionRange(settings, nodes.size)
  const k = countConfirmations(settings, nodes.size)
  const afterMs = k === 0 ? span.minMs : span.maxMs
  const startedMs = context.nowMs
  const times = { startedMs, dueMs: startedMs + afterMs, changedMs: startedMs }
  suspicions.set(message.node, { ...span, ...times, k, accusers: [message.from] })
  setTimer(context, `suspicion/${message.node}`, afterMs)
}

/**
 * Records that another gossip member also suspects a node of having failed, which shortens the wait until the node is declared
 * dead. Returns false if the message has no effect, for example because its sender was already counted.
 */
function confirm(context: StepContext, message: SuspectMessage): boolean {
  const { suspicions } = context.draft
  const suspicion = suspicions.get(message.node)
  if (!suspicion) return false
  const confirmations = suspicion.accusers.length - 1
  if (confirmations >= suspicion.k || suspicion.accusers.includes(message.from)) return false
  const elapsedMs = context.nowMs - suspicion.startedMs
  const leftMs = Math.max(0, suspicionLeftMs(confirmations + 1, suspicion.k, suspicion, elapsedMs))
  const accusers = [...suspicion.accusers, message.from]
  suspicions.set(message.node, { ...suspicion, accusers, dueMs: context.nowMs + leftMs })
  setTimer(context, `suspicion/${message.node}`, leftMs)
  return true
}

function dropSuspicion(context: StepContext, name: string): void {
  if (context.draft.suspicions.delete(name)) context.effects.push({ kind: "cancel-timer", timer: `suspicion/${name}` })
}

/** Declares a node dead if it has not refuted the suspicion in time. */
export function onSuspicionTimeout(context: StepContext, name: string): void {
  const { draft, nowMs } = context
  const suspicion = draft.suspicions.get(name)
  const node = draft.nodes.get(name)
  if (!suspicion || node?.state !== "suspect" || node.changedMs !== suspicion.changedMs) return
  if (nowMs - suspicion.dueMs > draft.settings.probeIntervalMs) {
    // The timer fired late, so this process was paused. Extend the timeout, because an alive message from the suspected node
    // may be waiting in the socket buffer.
    draft.suspicions.set(name, { ...suspicion, dueMs: nowMs + draft.settings.probeIntervalMs })
    return setTimer(context, `suspicion/${name}`, draft.settings.probeIntervalMs)
  }
  onDead(context, { kind: "dead", node: name, from: draft.name, incarnation: node.incarnation })
}

/** Removes nodes that have been dead or gone for a long time. */
export function reapDeadNodes(context: StepContext): void {
  const { draft, nowMs } = context
  const { gossipToTheDeadMs } = draft.settings
  for (const { name, state, changedMs } of draft.nodes.values()) {
    const isDeparted = state === "dead" || state === "left"
    if (isDeparted && name !== draft.name && nowMs - changedMs > gossipToTheDeadMs) editNodes(context).delete(name)
  }
  if (draft.nodes.size === draft.ring.length) return
  draft.ring = draft.ring.filter((name) => draft.nodes.has(name))
  context.effects.push({ kind: "members-changed" })
}

export const areOptionalBytesEqual = (a: Uint8Array | undefined, b: Uint8Array | undefined): boolean =>
  Buffer.compare(a ?? new Uint8Array(), b ?? new Uint8Array()) === 0
