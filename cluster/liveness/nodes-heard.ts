import { never, peerOf, setPeer, tickBy, type Turn } from "./turn.ts"

/**
 * A kernel that has not answered here after so many questions is asked less often: `slowdown` times less than the
 * others.
 */
const patientAfter = 3
const slowdown = 6

/**
 * Asks the kernels of members for their nodes' own addresses, so that this node knows, before anything fails, which machines
 * are on the segment: only their silence proves something later. Returns when to ask again.
 */
export function askOwnAddresses(turn: Turn, probed: Iterable<string>): number {
  const { witnesses } = turn.draft
  let dueMs = Number.POSITIVE_INFINITY
  for (const name of new Set([...probed, ...witnesses]))
    dueMs = Math.min(dueMs, askOwnAddress(turn, name, witnesses.includes(name)))
  return dueMs
}

function askOwnAddress(turn: Turn, name: string, isWitness: boolean): number {
  const { draft, nowMs, effects } = turn
  const member = draft.members.get(name)
  if (member === undefined) return Number.POSITIVE_INFINITY
  const dueMs = nextQuestionMs(turn, name, isWitness)
  if (nowMs < dueMs) return dueMs
  const { kernelMac, kernelTries } = peerOf(turn, name)
  // Also while the member is in doubt: a doubt that lasts asks the kernel too rarely for `goneMs`.
  effects.push({ kind: "ask-kernel", address: member.address, to: kernelMac })
  setPeer(turn, name, { kernelAskedMs: nowMs, kernelTries: kernelTries + 1 })
  return nextQuestionMs(turn, name, isWitness)
}

function nextQuestionMs(turn: Turn, name: string, isWitness: boolean): number {
  const { ownAddressEveryMs, quietMs } = turn.draft.settings
  const { kernelMac, kernelTries, kernelAskedMs } = peerOf(turn, name)
  if (kernelMac === undefined) return kernelAskedMs + (kernelTries < patientAfter ? 1000 : slowdown * ownAddressEveryMs)
  const rarelyMs = kernelAskedMs + ownAddressEveryMs
  if (!isWitness || !turn.draft.nodes.heard.includes(name)) return rarelyMs
  return Math.min(rarelyMs, nextRoundMs(turn, Math.max(kernelAskedMs, lastHeardMs(turn, name) + quietMs)))
}

/** The next moment at which this node wakes up in any case; see `sharedClockMs`. */
function nextRoundMs({ draft }: Turn, afterMs: number): number {
  const { probeEveryMs, sharedClockMs } = draft.settings
  return afterMs + probeEveryMs - ((afterMs + sharedClockMs) % probeEveryMs)
}

/** A leader that answers a probe need not be asked for its node's own address. */
function lastHeardMs(turn: Turn, name: string): number {
  const { heardMs, kernelHeardMs } = peerOf(turn, name)
  return Math.max(heardMs, kernelHeardMs)
}

/** A witness that was not heard until now is reported at once. */
export function noticeAnswer(turn: Turn, name: string): void {
  const { witnesses, nodes } = turn.draft
  if (witnesses.includes(name) && !nodes.heard.includes(name)) tickBy(turn, turn.nowMs)
}

/** Says which witnesses are heard, if that has changed. Returns when the next one falls silent if it is not heard again. */
export function noticeSilence(turn: Turn): number {
  const { draft, nowMs, effects } = turn
  const { nodes, settings, awakeSinceMs } = draft
  const heard: string[] = []
  const silent: string[] = []
  let dueMs = Number.POSITIVE_INFINITY
  for (const name of draft.witnesses) {
    const heardMs = lastHeardMs(turn, name)
    if (heardMs === never) continue
    const silentMs = settings.goneMs + (nodes.heard.includes(name) ? Math.max(heardMs, awakeSinceMs) : heardMs)
    // A leader's kernel is asked as soon as the leader misses a probe. So its silence is known earlier.
    if (nowMs >= silentMs || peerOf(turn, name).kernelSilentMs > heardMs) silent.push(name)
    else {
      heard.push(name)
      dueMs = Math.min(dueMs, silentMs)
    }
  }
  if (!same(heard, nodes.heard) || !same(silent, nodes.silent)) {
    draft.nodes = { heard, silent }
    effects.push({ kind: "nodes-heard", nodes: draft.nodes })
  }
  return dueMs
}

/** This node asks nobody any more, so it cannot say who is there. */
export function hearNobody({ draft, effects }: Turn): void {
  if (draft.nodes.heard.length === 0 && draft.nodes.silent.length === 0) return
  draft.nodes = { heard: [], silent: [] }
  effects.push({ kind: "nodes-heard", nodes: draft.nodes })
}

const same = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every((name, i) => name === b[i])
