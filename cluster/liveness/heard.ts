import { newLeaderHeard } from "./hand-over.ts"
import { noticeAnswer } from "./nodes-heard.ts"
import { announceAllTakenFrom, announceOnce, answeredByAbsent, haveLastWord } from "./seek.ts"
import type { Address } from "./state.ts"
import {
  answeringChanged,
  count,
  type EventOf,
  happened,
  peerOf,
  setAddress,
  setPeer,
  tickBy,
  type Turn,
} from "./turn.ts"

/** An unknown MAC is called a stranger only after this time. Until then members can say which MACs are theirs. */
const introduceMs = 200

/**
 * A member that still claims an address after this time knows nothing of this node's claim, or this node knows nothing of
 * its: gossip would have told both by now, so gossip is cut.
 */
const insistMs = 1000

/**
 * A living member that claims an address may know something, such as a drain, that gossip brings to this node only now.
 */
const newsMs = 150

/**
 * Somebody says on the wire that it has an address: the own address of a member's machine, or a service address. `waited`:
 * the claim came a while ago, and nothing has explained it since.
 */
export function heard(turn: Turn, event: EventOf<"heard">, waited = false): void {
  const { draft, nowMs } = turn
  const { ip, mac } = event
  if (mac === draft.desired.mac || draft.desired.ownMacs?.includes(mac) === true) return
  const machine = draft.byAddress.get(ip)
  if (machine !== undefined) {
    setPeer(turn, machine, { kernelMac: mac, kernelHeardMs: nowMs, kernelTries: 0 })
    noticeAnswer(turn, machine)
  }
  const address = draft.addresses.get(ip)
  if (address === undefined) return
  const name = memberOf(turn, mac)
  if (address.handingOverSinceMs !== undefined) {
    if (name !== undefined && draft.desired.liveness) speakerAnswered(turn, name, mac)
    return newLeaderHeard(turn, address, name, mac)
  }
  if (name === undefined) {
    // Requests for the address are answered, though not by the node that should.
    if (address.inVain !== undefined) setAddress(turn, ip, { inVain: undefined })
    return unknown(turn, address, event)
  }
  if (!draft.desired.liveness) return
  speakerAnswered(turn, name, mac)
  if (!address.answering) setHolder(turn, address, name)
  else if (address.ahead.includes(name)) heardAhead(turn, address, name, event)
  else heardBehind(turn, address, name, event, waited)
}

/** A member ahead of this node says that it has an address that this node answers for: this node gives it up. */
function heardAhead(turn: Turn, address: Address, name: string, { mac, gratuitous }: EventOf<"heard">): void {
  // If gossip says that this node leads, only an announcement counts: a reply may come from the kernel of a node.
  if (address.role !== "standby" && !gratuitous) return answeredByAbsent(turn, address, name)
  yieldTo(turn, address, name, mac)
  announceAllTakenFrom(turn, name)
}

/** A member that is not ahead of this node says that it has an address that this node answers for. */
function heardBehind(turn: Turn, address: Address, name: string, event: EventOf<"heard">, waited: boolean): void {
  const { ip, mac, gratuitous } = event
  if (!gratuitous) {
    // A reply is not contradicted: it may answer this node's own announcement, and then the member knows who leads.
    // Only the
    // member that this node took the address from may not know.
    if (address.takenFrom === name) announceOnce(turn, address)
    return
  }
  if (waited || turn.draft.members.get(name)?.state !== "alive") return contradict(turn, address, name, mac)
  if (address.claimant !== undefined) return
  const dueMs = turn.nowMs + newsMs
  setAddress(turn, ip, { claimant: { mac, gratuitous, dueMs } })
  tickBy(turn, dueMs)
}

export function memberOf({ draft }: Turn, mac: string): string | undefined {
  const named = draft.named.get(mac)
  if (named !== undefined) return named
  for (const { name, kernelMac } of draft.peers.values()) if (kernelMac === mac) return name
  return undefined
}

/** The member's speaker answers on this segment, so nothing about it is in doubt any more. */
function speakerAnswered(turn: Turn, name: string, mac: string): void {
  const { doubt } = peerOf(turn, name)
  setPeer(turn, name, { mac, heardMs: turn.nowMs, silenceCounts: true, outstanding: undefined, doubt: undefined })
  noLongerAwaited(turn, name)
  noticeAnswer(turn, name)
  if (doubt === undefined) return
  for (const { ip, holder, confirm } of turn.draft.addresses.values()) {
    if (holder === name && confirm !== undefined) setAddress(turn, ip, { confirm: undefined })
  }
}

/** Most answers confirm what is known, and change nothing. */
function setHolder(turn: Turn, { ip, holder, unansweredMs, inVain, confirm }: Address, name: string): void {
  if (holder === name && unansweredMs === undefined && inVain === undefined && confirm === undefined) return
  setAddress(turn, ip, { holder: name, unansweredMs: undefined, inVain: undefined, confirm: undefined })
}

function noLongerAwaited({ draft }: Turn, name: string): void {
  if (!draft.awaited.includes(name)) return
  draft.awaited = draft.awaited.filter((other) => other !== name)
  if (draft.awaited.length === 0) draft.dueMs = draft.answeredDueMs
}

function yieldTo(turn: Turn, { ip, role }: Address, to: string, mac: string): void {
  const yieldedMs = role === "own" ? turn.nowMs : undefined
  const asked = { holder: to, unansweredMs: undefined, inVain: undefined, confirm: undefined }
  setAddress(turn, ip, { answering: false, ...asked, takenFrom: undefined, yieldedMs })
  count(turn, "yields")
  happened(turn, { what: "yielded", ip, to, mac })
  answeringChanged(turn)
}

/**
 * A member behind this node, or one that is no candidate, claims the address: this node announces the address again.
 */
function contradict(turn: Turn, address: Address, by: string, mac: string): void {
  const { draft, nowMs, effects } = turn
  const { ip, role, aheadIfGossipIsLate, defendedMs, reportedMs, splitReported } = address
  const { defendEveryMs } = draft.settings
  // This node has just announced the address. The claim may have been sent before that announcement arrived.
  if (nowMs - defendedMs < newsMs) return
  count(turn, "contests")
  const split = role === "own" && draft.members.get(by)?.state === "dead" && !splitReported
  if (split) {
    count(turn, "splits")
    happened(turn, { what: "split-brain", ip, node: by, mac })
    setAddress(turn, ip, { splitReported: true })
  }
  const defended = nowMs - defendedMs >= defendEveryMs
  if (defended) {
    effects.push({ kind: "announce", ip, how: "burst" })
    setAddress(turn, ip, { defendedMs: nowMs })
    // People are told of the next claims only when this node defends the address again.
  } else if (role === "standby" || (aheadIfGossipIsLate?.includes(by) === true && nowMs - defendedMs >= insistMs))
    return yieldTo(turn, address, by, mac)
  else haveLastWord(turn, address)
  if (!defended && nowMs - reportedMs < defendEveryMs) return
  setAddress(turn, ip, { reportedMs: nowMs })
  happened(turn, { what: "contested", ip, by, mac, defended })
}

/**
 * A MAC that belongs to no known member claims the address. Some members never said which MACs are theirs, as MetalLB's
 * speakers: this node asks their kernels first. Members that have left are asked too, since they may answer for a moment.
 */
function unknown(turn: Turn, address: Address, { mac, gratuitous }: EventOf<"heard">): void {
  const { draft, nowMs, effects } = turn
  if (!address.answering && address.ceasedMs === undefined) return
  const nameless = [...draft.members.values()].filter(
    ({ name, macs }) => macs.length === 0 && peerOf(turn, name).kernelMac === undefined,
  )
  if (nameless.length === 0) return conflict(turn, address, mac)
  if (address.claimant !== undefined) return
  for (const { address: ip } of nameless) effects.push({ kind: "ask-kernel", address: ip, to: undefined })
  setAddress(turn, address.ip, { claimant: { mac, gratuitous, dueMs: nowMs + introduceMs } })
}

/** Judges a claim that had to wait, when its time has come. */
export function judgeClaimant(turn: Turn, address: Address): void {
  const { claimant, ip } = address
  if (claimant === undefined || turn.nowMs < claimant.dueMs) return
  setAddress(turn, ip, { claimant: undefined })
  const { mac, gratuitous } = claimant
  if (address.handingOverSinceMs === undefined && memberOf(turn, mac) === undefined)
    conflict(turn, { ...address, claimant: undefined }, mac)
  else heard(turn, { kind: "heard", ip, mac, gratuitous }, true)
}

/** A stranger claims an address of this node, RFC 5227 §2.4. */
function conflict(turn: Turn, address: Address, mac: string): void {
  const { draft, nowMs, effects } = turn
  const { ip, role, defendedMs, reportedMs, ceasedMs } = address
  const { defendEveryMs } = draft.settings
  count(turn, "conflicts")
  if (ceasedMs !== undefined) return setAddress(turn, ip, { ceasedMs: nowMs })
  const again = nowMs - defendedMs < defendEveryMs
  if (!again) {
    effects.push({ kind: "announce", ip, how: "once" })
    setAddress(turn, ip, { defendedMs: nowMs, reportedMs: nowMs })
    return happened(turn, { what: "conflict", ip, mac, answer: "defended" })
  }
  if (draft.desired.strangers === "cease") {
    setAddress(turn, ip, { answering: false, ...(role === "own" ? { ceasedMs: nowMs } : {}), reportedMs: nowMs })
    answeringChanged(turn)
    return happened(turn, { what: "conflict", ip, mac, answer: "ceased" })
  }
  if (nowMs - reportedMs < defendEveryMs) return
  setAddress(turn, ip, { reportedMs: nowMs })
  happened(turn, { what: "conflict", ip, mac, answer: "waited" })
}
