import type { Ip } from "../../protocols/ip.ts"
import { expectedLeader } from "./desire.ts"
import { evidenceFor } from "./doubt.ts"
import { type Cause, judge, type LivenessReason } from "./judge.ts"
import type { Address, Member } from "./state.ts"
import {
  answeringChanged,
  count,
  happened,
  heardLately,
  isElsewhere,
  peerOf,
  setAddress,
  setPeer,
  type Turn,
} from "./turn.ts"

/**
 * Before this node takes over the addresses of a silent leader, it asks everybody on the segment for them, but for so many
 * at most: a thousand questions would take too long.
 */
const mostConfirmed = 64

/** Judges the evidence against a silent member, and takes over its addresses when it is this node's turn. */
export function conclude(turn: Turn, member: Member, held: readonly Ip[]): void {
  const { draft, nowMs } = turn
  const { name } = member
  const { doubt } = peerOf(turn, name)
  if (doubt === undefined) return
  if (held.length === 0) return void setPeer(turn, name, { doubt: undefined })
  const evidence = evidenceFor(turn, member, doubt)
  if (evidence.kernel === "silent") setPeer(turn, name, { kernelSilentMs: nowMs })
  const verdict = judge(evidence, draft.settings)
  if (verdict.decision.kind === "wait") {
    for (const ip of held) setAddress(turn, ip, { confirm: undefined })
    return void setPeer(turn, name, { doubt: { ...doubt, readyMs: undefined } })
  }
  const readyMs = doubt.readyMs ?? nowMs
  setPeer(turn, name, { doubt: { ...doubt, readyMs } })
  let taken = 0
  for (const [i, ip] of held.entries()) {
    const address = draft.addresses.get(ip)
    if (address !== undefined && mayTake(turn, address, name, readyMs, i < mostConfirmed)) {
      takeOver(turn, address, name, verdict.decision.cause, verdict.because)
      taken++
    }
  }
  // The member has to answer once before its silence counts again.
  if (taken === held.length) setPeer(turn, name, { doubt: undefined, silenceCounts: false })
}

/**
 * A member that is alive, but silent for one address, has released that address. If gossip says that this node leads it,
 * this node takes it. Otherwise this node expects the next in line to have it. A member that outranks this node has released
 * nothing: it has its reasons to be silent.
 */
export function takeReleased(turn: Turn, member: Member, unanswered: readonly Ip[]): void {
  const { draft, nowMs } = turn
  const { name } = member
  for (const ip of unanswered) {
    const address = draft.addresses.get(ip)
    if (address?.unansweredMs === undefined) continue
    const silentMs = nowMs - address.unansweredMs
    if (silentMs < draft.settings.silentMs) continue
    if (address.role === "own") {
      if (isAlive(turn, member)) takeOver(turn, address, name, "let-go", [{ rule: "let-go", silentMs }])
    } else if (!address.ahead.includes(name)) expectAnother(turn, address)
  }
}

/** The member is alive, and this node can hear it: so the silence for one address is not this node's own deafness. */
function isAlive(turn: Turn, member: Member): boolean {
  if (heardLately(turn, member.name)) return true
  const { doubt } = peerOf(turn, member.name)
  if (doubt?.gossip.outcome !== "alive") return false
  return evidenceFor(turn, member, doubt).kernel === "answers"
}

function expectAnother(turn: Turn, address: Address): void {
  const next = expectedLeader(turn, address)
  setAddress(turn, address.ip, { holder: next, unansweredMs: undefined })
  // Another member had the address because this one was silent. So its silence counts, though it has not answered
  // since.
  if (next !== undefined && peerOf(turn, next).mac !== undefined) setPeer(turn, next, { silenceCounts: true })
}

/**
 * Whether it is this node's turn, and nobody has answered the last question to everybody. Asks it if that was not done.
 */
function mayTake(turn: Turn, address: Address, suspect: string, readyMs: number, asks: boolean): boolean {
  const { draft, nowMs, effects } = turn
  const { ip, ahead, confirm } = address
  const { stepMs, confirmMs } = draft.settings
  const first = ahead.filter((name) => name !== suspect && couldTake(turn, name))
  if (first.some((name) => isElsewhere(turn, address, name))) return false
  if (nowMs < readyMs + first.length * stepMs) return false
  if (confirm === undefined || (!confirm.repeated && nowMs >= confirm.sentMs + confirmMs / 2)) {
    if (asks) {
      effects.push({ kind: "probe", ip, to: undefined })
      count(turn, "probesSent")
    }
    setAddress(turn, ip, { confirm: { sentMs: confirm?.sentMs ?? nowMs, repeated: confirm !== undefined } })
    return false
  }
  return nowMs >= confirm.sentMs + confirmMs
}

function couldTake(turn: Turn, name: string): boolean {
  const { state, linkDown } = turn.draft.members.get(name) ?? {}
  return (state === "alive" && linkDown !== true) || heardLately(turn, name)
}

function takeOver(
  turn: Turn,
  { ip, role }: Address,
  from: string,
  cause: Cause,
  because: readonly LivenessReason[],
): void {
  const { draft, nowMs } = turn
  setAddress(turn, ip, {
    answering: true,
    holder: undefined,
    unansweredMs: undefined,
    confirm: undefined,
    takenFrom: role === "standby" ? from : undefined,
    takenMs: nowMs,
    yieldedMs: undefined,
    splitReported: false,
  })
  const { takeovers } = draft.counts
  draft.counts = { ...draft.counts, takeovers: { ...takeovers, [cause]: (takeovers[cause] ?? 0) + 1 } }
  happened(turn, { what: "taken-over", ip, from, cause, because })
  answeringChanged(turn)
}
