import {
  type Alive,
  type Dead,
  encodeMessage,
  type PacketMessage,
  type PushPullNode,
  type Suspect,
} from "../../protocols/memberlist/message.ts"
import { limits, versionBytes } from "../../protocols/memberlist/numbers.ts"
import { expectedConfirmations, remainingSuspicionMs, suspicionSpan } from "./formulas.ts"
import { changeScore } from "./health.ts"
import { highestBelievable, lastIncarnation, leewayAfter } from "./incarnations.ts"
import { addressText, type Endpoint, endpointOf, isMember, machineLimits, type Node } from "./state.ts"
import { endLeave, ownAddress, refuse, setTimer, type Turn, wireStates } from "./turn.ts"

/**
 * What a statement about a node changes in the table. The incarnation is the node's own counter: only the node itself
 * raises it, to contradict an accusation. If two statements have the same incarnation, dead wins over suspect, and
 * suspect over alive.
 */

/** `bootstrap`: the first statement of this node about itself. `vouched`: see `incarnations.ts`. */
export function alive(turn: Turn, heard: Alive, { bootstrap = false, vouched = false } = {}): void {
  const { draft } = turn
  const port = heard.port === 0 ? draft.advertise.port : heard.port
  const isSelf = heard.node === draft.name
  if (isSelf && draft.leaving !== "no") return
  const { addr, vsn = new Uint8Array() } = heard
  // Fewer than six bytes crash memberlist 0.5.1, none at all poison every later sync there: never pass them on.
  if (vsn.length !== versionBytes.length) return refuse(turn, "bad-versions", heard.node)
  if (addr === undefined || addressText(addr) === "") return refuse(turn, "bad-address", heard.node)
  if ((heard.meta?.length ?? 0) > limits.metaBytes) return refuse(turn, "meta-too-long", heard.node)
  const [pmin = 0, pmax = 0] = vsn
  if (pmin === 0 || pmax === 0 || pmin > pmax) return refuse(turn, "bad-versions", heard.node)

  if (!bootstrap && !isBelievable(turn, heard, vouched)) return
  const known = draft.nodes.get(heard.node) ?? admit(turn, heard, addr, port, vsn)
  if (!known) return refuse(turn, "table-full", heard.node)
  const moved = !sameBytes(known.addr, addr) || known.port !== port
  // A node that has left may come back at another address. If it has not left, a node with its name at another address
  // is another node.
  if (moved && known.state !== "left") {
    turn.effects.push({ kind: "member-event", event: "conflict", node: { ...known, addr, port } })
    return
  }
  if (isSelf ? heard.incarnation < known.incarnation : heard.incarnation <= known.incarnation && !moved) return
  dropSuspicion(turn, heard.node)

  if (isSelf && !bootstrap) {
    const same =
      heard.incarnation === known.incarnation && sameBytes(known.meta, heard.meta) && sameBytes(known.vsn, vsn)
    if (!same) refute(turn, known, heard.incarnation)
    return
  }
  broadcast(turn, heard.node, { ...heard, port })
  const { incarnation, meta } = heard
  const changedMs = known.state === "alive" ? known.changedMs : turn.nowMs
  const node = put(turn, { name: heard.node, addr, port, meta, vsn, incarnation, state: "alive", changedMs })
  if (known.state === "dead" || known.state === "left") announce(turn, "join", node)
  else if (!sameBytes(known.meta, meta)) announce(turn, "update", node)
}

export function suspect(turn: Turn, heard: Suspect, vouched = false): void {
  const { draft } = turn
  const known = draft.nodes.get(heard.node)
  if (!known || heard.incarnation < known.incarnation || !isBelievable(turn, heard, vouched)) return
  if (draft.suspicions.has(heard.node)) {
    if (confirm(turn, heard)) broadcast(turn, heard.node, heard)
    return
  }
  if (known.state !== "alive") return
  if (heard.node === draft.name) return refute(turn, known, heard.incarnation)
  broadcast(turn, heard.node, heard)
  put(turn, { ...known, incarnation: heard.incarnation, state: "suspect", changedMs: turn.nowMs })
  beginSuspicion(turn, heard)
}

/** If the node itself says so, it has left. */
export function dead(turn: Turn, heard: Dead, vouched = false): void {
  const { draft } = turn
  const known = draft.nodes.get(heard.node)
  if (!known || heard.incarnation < known.incarnation || !isBelievable(turn, heard, vouched)) return
  dropSuspicion(turn, heard.node)
  if (!isMember(known)) return
  const isSelf = heard.node === draft.name
  if (isSelf && draft.leaving === "no") return refute(turn, known, heard.incarnation)
  broadcast(turn, heard.node, heard, isSelf)
  const state = heard.from === heard.node ? "left" : "dead"
  const node: Node = { ...known, incarnation: heard.incarnation, state, changedMs: turn.nowMs }
  put(turn, node)
  announce(turn, "leave", node)
}

function isBelievable(turn: Turn, heard: Alive | Suspect | Dead, vouched: boolean): boolean {
  const { draft, nowMs } = turn
  const { node, incarnation } = heard
  // A compressed packet has room for a name of a megabyte. It would be kept here, and sent to others.
  if (Math.max(node.length, "from" in heard ? heard.from.length : 0) > limits.nameLength) {
    refuse(turn, "name-too-long", node)
    return false
  }
  if (incarnation <= highestBelievable(draft, node, draft.nodes.get(node), vouched, nowMs)) return true
  const detail = `${node} is said to be ${heard.kind} at incarnation ${incarnation}, which it cannot have reached`
  turn.effects.push({ kind: "refused", what: "incarnation-too-high", detail, node })
  return false
}

/**
 * Takes in the table of another node. If that table calls a node dead, this node only suspects it, so that the node can
 * answer. `asked`: the node whose table this is, if this node asked for it.
 */
export function merge(turn: Turn, nodes: readonly PushPullNode[], asked?: Endpoint): void {
  const { name: self, peers } = turn.draft
  const isAsked = ({ address, port }: Endpoint): boolean => address === asked?.address && port === asked.port
  const askedPeer = asked !== undefined && peers.some(isAsked)
  for (const { name, addr, port, meta, incarnation, state, vsn } of nodes) {
    const vouched = name === self ? askedPeer : isAsked(endpointOf({ addr: addr ?? new Uint8Array(), port }))
    switch (wireStates[state]) {
      case "alive":
        alive(turn, { kind: "alive", node: name, addr, port, meta, incarnation, vsn }, { vouched })
        break
      case "left":
        dead(turn, { kind: "dead", node: name, from: name, incarnation }, vouched)
        break
      case "suspect":
      case "dead":
        suspect(turn, { kind: "suspect", node: name, from: self, incarnation }, vouched)
        break
      case undefined:
        refuse(turn, "unexpected-message", `state ${state} of ${name}`)
    }
  }
}

/** Contradicts a statement about this node, with a higher incarnation. */
function refute(turn: Turn, self: Node, accusation: number): void {
  const { draft } = turn
  const next = Math.max(draft.incarnation, accusation) + 1
  if (next > lastIncarnation) return startOver(turn)
  draft.incarnation = next
  const node = { ...self, incarnation: next }
  changeScore(turn, 1)
  put(turn, node)
  const { name, addr, port, meta, vsn, incarnation } = node
  // As in memberlist under the address, not the name: what else waits about us stays in the queue.
  broadcast(turn, addressText(addr), { kind: "alive", node: name, addr, port, meta, vsn, incarnation })
}

/** The next statement of this node about itself. */
export function introduce(turn: Turn): void {
  const { draft } = turn
  const { port } = draft.advertise
  if (draft.incarnation >= lastIncarnation) return startOver(turn)
  const incarnation = ++draft.incarnation
  const addr = ownAddress(turn)
  const { meta } = draft
  alive(
    turn,
    { kind: "alive", node: draft.name, addr, port, meta, vsn: versionBytes, incarnation },
    { bootstrap: true },
  )
}

/**
 * This node has used up its incarnations and cannot contradict any more. It leaves, and comes back with 1 when the
 * others have forgotten it.
 */
function startOver(turn: Turn): void {
  const { draft } = turn
  if (draft.leaving !== "no") return
  const { gossipToTheDeadMs, probeIntervalMs } = draft.settings
  // The others forget dead nodes each time when they have probed everybody.
  const awayMs = gossipToTheDeadMs + (draft.nodes.size + 5) * probeIntervalMs
  refuse(turn, "incarnations-used-up", `this node leaves the ring for ${Math.round(awayMs / 1000)} s`)
  draft.leaving = "away"
  dead(turn, { kind: "dead", node: draft.name, from: draft.name, incarnation: draft.incarnation })
  setTimer(turn, "return", awayMs)
}

export function comeBack(turn: Turn): void {
  const { draft } = turn
  if (draft.leaving !== "away") return
  draft.leaving = "no"
  draft.incarnation = 0
  draft.nodes.delete(draft.name)
  draft.ring = draft.ring.filter((name) => name !== draft.name)
  introduce(turn)
}

/**
 * A new node counts as dead until the statement about it is taken in. It gets a random place in the order of probing.
 */
function admit(
  turn: Turn,
  { node: name, meta }: Alive,
  addr: Uint8Array,
  port: number,
  vsn: Uint8Array,
): Node | undefined {
  const { draft, random } = turn
  const place = draft.ring.length
  if (place >= Math.min(machineLimits.nodes, machineLimits.strangers + 2 * draft.peers.length)) return undefined
  const node = { name, addr, port, meta, vsn, incarnation: 0, state: "dead" as const, changedMs: -Infinity }
  const swap = place === 0 ? 0 : random.u32() % place
  draft.ring.push(name)
  const other = draft.ring[swap]
  if (other !== undefined && swap !== place) {
    draft.ring[swap] = name
    draft.ring[place] = other
  }
  return put(turn, node)
}

function put(turn: Turn, said: Omit<Node, "leeway">): Node {
  const before = turn.draft.nodes.get(said.name)
  const node: Node = { ...said, leeway: leewayAfter(before, said.incarnation, turn.nowMs) }
  turn.draft.nodes.set(node.name, node)
  const seen =
    before?.state === node.state &&
    before.port === node.port &&
    sameBytes(before.addr, node.addr) &&
    sameBytes(before.meta, node.meta)
  if (!seen && turn.effects.at(-1)?.kind !== "members-changed") turn.effects.push({ kind: "members-changed" })
  return node
}

function announce(turn: Turn, event: "join" | "leave" | "update", node: Node): void {
  turn.effects.push({ kind: "member-event", event, node })
}

function broadcast(turn: Turn, key: string, message: PacketMessage, farewell = false): void {
  const { draft } = turn
  const at = draft.queue.findIndex((waiting) => waiting.key === key)
  const [replaced] = at < 0 ? [] : draft.queue.splice(at, 1)
  const accuses = message.kind === "suspect" || (message.kind === "dead" && message.from !== message.node)
  draft.queue.push({ key, bytes: encodeMessage(message), transmits: 0, order: ++draft.queued, farewell, accuses })
  if (replaced?.farewell) endLeave(turn, true)
}

function beginSuspicion(turn: Turn, heard: Suspect): void {
  const { settings, nodes, suspicions } = turn.draft
  const span = suspicionSpan(settings, nodes.size)
  const k = expectedConfirmations(settings, nodes.size)
  const afterMs = k === 0 ? span.minMs : span.maxMs
  const startedMs = turn.nowMs
  const times = { startedMs, dueMs: startedMs + afterMs, changedMs: startedMs }
  suspicions.set(heard.node, { ...span, ...times, k, accusers: [heard.from] })
  setTimer(turn, `suspicion/${heard.node}`, afterMs)
}

/** Returns whether the accuser is a new one. */
function confirm(turn: Turn, heard: Suspect): boolean {
  const { suspicions } = turn.draft
  const suspicion = suspicions.get(heard.node)
  if (!suspicion) return false
  const confirmations = suspicion.accusers.length - 1
  if (confirmations >= suspicion.k || suspicion.accusers.includes(heard.from)) return false
  const elapsedMs = turn.nowMs - suspicion.startedMs
  const leftMs = Math.max(0, remainingSuspicionMs(confirmations + 1, suspicion.k, suspicion, elapsedMs))
  const accusers = [...suspicion.accusers, heard.from]
  suspicions.set(heard.node, { ...suspicion, accusers, dueMs: turn.nowMs + leftMs })
  setTimer(turn, `suspicion/${heard.node}`, leftMs)
  return true
}

function dropSuspicion(turn: Turn, name: string): void {
  if (turn.draft.suspicions.delete(name)) turn.effects.push({ kind: "cancel-timer", timer: `suspicion/${name}` })
}

/** Nobody has contradicted the suspicion in time, so the node is dead. */
export function suspicionOver(turn: Turn, name: string): void {
  const { draft, nowMs } = turn
  const suspicion = draft.suspicions.get(name)
  const node = draft.nodes.get(name)
  if (!suspicion || node?.state !== "suspect" || node.changedMs !== suspicion.changedMs) return
  if (nowMs - suspicion.dueMs > draft.settings.probeIntervalMs) {
    // This node was asleep, and an answer may still wait in its socket. So it reads that first.
    draft.suspicions.set(name, { ...suspicion, dueMs: nowMs + draft.settings.probeIntervalMs })
    return setTimer(turn, `suspicion/${name}`, draft.settings.probeIntervalMs)
  }
  dead(turn, { kind: "dead", node: name, from: draft.name, incarnation: node.incarnation })
}

/** Forgets nodes that have been dead, or have left, for a long time. */
export function reap(turn: Turn): void {
  const { draft, nowMs } = turn
  const { gossipToTheDeadMs } = draft.settings
  for (const { name, state, changedMs } of draft.nodes.values()) {
    const gone = state === "dead" || state === "left"
    if (gone && name !== draft.name && nowMs - changedMs > gossipToTheDeadMs) draft.nodes.delete(name)
  }
  if (draft.nodes.size === draft.ring.length) return
  draft.ring = draft.ring.filter((name) => draft.nodes.has(name))
  turn.effects.push({ kind: "members-changed" })
}

export const sameBytes = (a: Uint8Array | undefined, b: Uint8Array | undefined): boolean =>
  Buffer.compare(a ?? new Uint8Array(), b ?? new Uint8Array()) === 0
