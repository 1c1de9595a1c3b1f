import type { Ip } from "../../protocols/ip.ts"
import { connect, investigate, newDoubt } from "./doubt.ts"
import { endHandOver, handsOverUntilMs } from "./hand-over.ts"
import { judgeClaimant } from "./heard.ts"
import { askOwnAddresses, noticeSilence } from "./nodes-heard.ts"
import { overviewOf } from "./overview.ts"
import { announceLate, seek } from "./seek.ts"
import type { Address, Member, Peer, Roles } from "./state.ts"
import { askedInVain } from "./unheard.ts"
import { conclude, takeReleased } from "./take-over.ts"
import { answeringChanged, count, happened, peerOf, setAddress, setPeer, type Turn } from "./turn.ts"

const strangerProbeMs = 1000
const portRetryMs = 30_000
/** The time between two ticks while a member is in doubt. */
const doubtTickMs = 5
/** A doubt that lasts longer ends in no take-over: the member lives, and something between the nodes drops its answers. */
const lastingDoubtMs = 5000

/** Does everything that is due by now: probes, missing answers, verdicts. Sets when the next tick is due. */
export function tick(turn: Turn): void {
  const { draft, nowMs } = turn
  const lateMs = nowMs - draft.dueMs
  if (lateMs > draft.settings.pauseMs) forgetDoubts(turn, lateMs)
  let dueMs = Number.POSITIVE_INFINITY
  let watchMs = Number.POSITIVE_INFINITY
  let answeredMs = Number.POSITIVE_INFINITY
  const awaited: string[] = []
  for (const ip of overviewOf(turn).timed) {
    const address = draft.addresses.get(ip)
    if (address === undefined) continue
    judgeClaimant(turn, address)
    announceLate(turn, ip)
    reportSplit(turn, address)
    endCease(turn, address)
    endAskingBack(turn, address)
    endHandOver(turn, address)
  }
  if (draft.desired.liveness) {
    const { probed } = overviewOf(turn)
    for (const { name, silenceCounts } of draft.peers.values()) {
      if (silenceCounts && (probed.get(name)?.held.length ?? 0) === 0)
        setPeer(turn, name, { silenceCounts: false, outstanding: undefined, doubt: undefined })
    }
    for (const [name, roles] of probed) {
      watchMs = Math.min(watchMs, watch(turn, name, roles))
      const { outstanding, doubt, nextProbeMs } = peerOf(turn, name)
      answeredMs = Math.min(answeredMs, nextProbeMs)
      if (outstanding !== undefined || doubt !== undefined) awaited.push(name)
    }
    dueMs = Math.min(noticeSilence(turn), askOwnAddresses(turn, probed.keys()))
  }
  dueMs = Math.min(dueMs, seek(turn))
  for (const ip of overviewOf(turn).timed) {
    const address = draft.addresses.get(ip)
    if (address !== undefined) dueMs = Math.min(dueMs, addressDueMs(turn, address))
  }
  draft.awaited = awaited
  draft.answeredDueMs = Math.min(dueMs, answeredMs)
  draft.dueMs = Math.min(dueMs, watchMs)
}

/** This node was asleep. Members that seem silent may have answered meanwhile, so their silence does not count. */
function forgetDoubts(turn: Turn, lateMs: number): void {
  const { draft, nowMs } = turn
  draft.awakeSinceMs = nowMs
  count(turn, "pauses")
  happened(turn, { what: "paused", lateMs })
  for (const { name, doubt, outstanding } of draft.peers.values()) {
    if (doubt === undefined && outstanding === undefined) continue
    setPeer(turn, name, { doubt: undefined, outstanding: undefined, nextProbeMs: nowMs })
  }
  for (const { ip, confirm, unansweredMs, inVain } of draft.addresses.values())
    if (confirm !== undefined || unansweredMs !== undefined || inVain !== undefined)
      setAddress(turn, ip, { confirm: undefined, unansweredMs: undefined, inVain: undefined })
}

function watch(turn: Turn, name: string, { held, unanswered, lost }: Roles): number {
  const { draft, nowMs } = turn
  const { settings } = draft
  const member = draft.members.get(name)
  if (member === undefined) return Number.POSITIVE_INFINITY
  let peer = peerOf(turn, name)
  const { outstanding } = peer
  if (outstanding !== undefined && nowMs - outstanding.sentMs >= settings.answerWithinMs) {
    peer = setPeer(turn, name, { outstanding: undefined })
    if (held.includes(outstanding.ip)) askedInVain(turn, name, outstanding)
    // Silence counts only after a first answer, or if the member says that its link is down.
    if ((peer.silenceCounts || member.linkDown === true) && held.includes(outstanding.ip)) {
      count(turn, "probesMissed")
      const doubt = peer.doubt ?? newDoubt(outstanding.sentMs)
      peer = setPeer(turn, name, { doubt: { ...doubt, missed: doubt.missed + 1 }, nextProbeMs: nowMs })
      const { unansweredMs = outstanding.sentMs } = draft.addresses.get(outstanding.ip) ?? {}
      setAddress(turn, outstanding.ip, { unansweredMs })
    }
  }
  if (peer.outstanding === undefined && nowMs >= peer.nextProbeMs) peer = probe(turn, member, held, lost)
  if (peer.silenceCounts && !peer.portWorks && nowMs >= peer.nextPortMs) {
    connect(turn, member)
    peer = setPeer(turn, name, { nextPortMs: nowMs + portRetryMs })
  }
  if (peer.doubt !== undefined) {
    investigate(turn, member, peer.doubt)
    conclude(turn, member, held)
    peer = peerOf(turn, name)
  }
  if (peer.doubt?.readyMs === undefined) takeReleased(turn, member, unanswered)
  if (peer.doubt !== undefined) {
    const { sinceMs, readyMs } = peer.doubt
    const lasts = readyMs === undefined && nowMs - sinceMs > lastingDoubtMs
    return nowMs + (lasts ? settings.probeEveryMs : doubtTickMs)
  }
  return peer.outstanding === undefined ? peer.nextProbeMs : peer.outstanding.sentMs + settings.answerWithinMs
}

/**
 * Asks the member for one of its addresses, another one each time. While the member is in doubt, every second question goes
 * to everybody, because the MAC of the member may have changed.
 */
function probe(turn: Turn, { name, macs }: Member, held: readonly Ip[], lost: readonly Ip[]): Peer {
  const { draft, nowMs, effects } = turn
  const { settings } = draft
  const { rotation, mac, doubt } = peerOf(turn, name)
  const at = rotation % (held.length + lost.length)
  const ip = held[at] ?? lost[at - held.length]
  const everyMs = doubt ? settings.doubtEveryMs : mac !== undefined ? settings.probeEveryMs : strangerProbeMs
  const sinceMs = (nowMs + settings.sharedClockMs) % everyMs
  const nextProbeMs = nowMs + everyMs - (doubt === undefined ? sinceMs : 0)
  const next = { rotation: rotation + 1, nextProbeMs }
  if (ip === undefined) return setPeer(turn, name, next)
  const [only, ...more] = macs
  // Another node may answer for the address: of a member that was never heard, or that was asked for it in vain.
  const inVain = mac === undefined ? rotation : (draft.addresses.get(ip)?.inVain?.times ?? 0)
  const asksAll = (doubt?.missed ?? 0) % 2 === 1 || inVain % 2 === 1
  const to = asksAll ? undefined : (mac ?? (more.length === 0 ? only : undefined))
  count(turn, "probesSent")
  effects.push({ kind: "probe", ip, to })
  return setPeer(turn, name, { ...next, outstanding: { ip, sentMs: nowMs, toAll: to === undefined } })
}

function reportSplit(turn: Turn, { ip, yieldedMs, splitReported, holder }: Address): void {
  const { settings } = turn.draft
  if (yieldedMs === undefined || splitReported || holder === undefined) return
  if (turn.nowMs - yieldedMs < settings.splitAfterMs) return
  setAddress(turn, ip, { splitReported: true })
  count(turn, "splits")
  happened(turn, { what: "split-brain", ip, node: holder, mac: peerOf(turn, holder).mac ?? "" })
}

function endAskingBack(turn: Turn, { ip, role, takenFrom, takenMs }: Address): void {
  if (role !== "own" || takenFrom === undefined) return
  if (turn.nowMs - takenMs >= turn.draft.settings.askBackMs) setAddress(turn, ip, { takenFrom: undefined })
}

/** Takes back an address that was given up because of a stranger, when the stranger has been silent for `ceaseMs`. */
function endCease(turn: Turn, { ip, ceasedMs }: Address): void {
  if (ceasedMs === undefined || turn.nowMs - ceasedMs < turn.draft.settings.ceaseMs) return
  setAddress(turn, ip, { ceasedMs: undefined, answering: true })
  answeringChanged(turn)
}

function addressDueMs(turn: Turn, address: Address): number {
  const { claimant, announceOnceAtMs, holder, yieldedMs, splitReported, ceasedMs } = address
  const { splitAfterMs, ceaseMs } = turn.draft.settings
  return Math.min(
    claimant?.dueMs ?? Number.POSITIVE_INFINITY,
    announceOnceAtMs ?? Number.POSITIVE_INFINITY,
    yieldedMs === undefined || splitReported || holder === undefined
      ? Number.POSITIVE_INFINITY
      : yieldedMs + splitAfterMs,
    ceasedMs === undefined ? Number.POSITIVE_INFINITY : ceasedMs + ceaseMs,
    handsOverUntilMs(turn, address),
  )
}
