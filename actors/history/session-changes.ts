import type { SourcedHistoryEntry } from "./merge.ts"
import { getSessionState, getSpeakerState, type PastSession } from "./moment.ts"
import { SilentNodes } from "./silence.ts"
import { type Coverage, SpeakerLives } from "./speakers.ts"
import { WantedSessions } from "./wanted-sessions.ts"

/** The states that `reconstructMoment` gives one session over time. A session that is no longer wanted is unknown. */
export interface SessionChanges {
  readonly node: string
  readonly peer: string
  readonly changes: { readonly atMs: number; readonly state: PastSession["state"] }[]
  /** When it was lost. The states would count one loss several times, as the verdicts about its node come and go. */
  readonly lossesMs: number[]
}

/** `entries` are sorted oldest first. */
export function listSessionChanges(
  entries: readonly SourcedHistoryEntry[],
  coverage: readonly Coverage[],
): readonly SessionChanges[] {
  const [lives, silence, wanted] = [new SpeakerLives(coverage), new SilentNodes(), new WantedSessions()]
  for (const entry of entries) lives.apply(entry)
  const borders = coverage
    .flatMap(({ name: by }) =>
      lives.listGaps(by).flatMap((gap) => Object.values(gap).map((atMs: number) => ({ by, atMs }))),
    )
    .filter(({ atMs }) => Number.isFinite(atMs))

  const byNode = new Map<string, Map<string, SessionChanges>>()
  const established = new Set<SessionChanges>()
  let silent: readonly string[] = []
  function update(node: string, atMs: number): void {
    const own = byNode.get(node) ?? new Map<string, SessionChanges>()
    const now = wanted.listAt(node, atMs)
    const speaker = getSpeakerState(node, atMs, lives, silence)
    for (const peer of new Set([...own.keys(), ...now.keys()])) {
      const session = own.get(peer) ?? { node, peer, changes: [], lossesMs: [] }
      const state = now.has(peer) ? getSessionState(now.get(peer)?.isUp === true, speaker) : "unknown"
      if (session.changes.at(-1)?.state !== state) session.changes.push({ atMs, state })
      byNode.set(node, own.set(peer, session))

      // It has ended when it left `up` for the last time.
      if (now.get(peer)?.isUp) established.add(session)
      else if (established.delete(session)) session.lossesMs.push(findEndMs(session) ?? atMs)
    }
  }

  for (const step of [...entries, ...borders].sort((a, b) => a.atMs - b.atMs)) {
    const before = silent
    if ("type" in step) {
      silence.apply(step)
      wanted.apply(step)
      if (silent.includes(step.by) || /^(?:node-|taken-over|handed-back|started|link-)/.test(step.type))
        silent = silence.list()
      if (before === silent && !/^(?:session-|stopped)/.test(step.type)) continue
    }
    for (const node of new Set(before).symmetricDifference(new Set(silent)).add(step.by)) update(node, step.atMs)
  }
  // A node that is still dead has not recorded the loss.
  for (const session of established)
    if (session.changes.at(-1)?.state === "down") session.lossesMs.push(findEndMs(session) ?? 0)
  return [...byNode.values()].flatMap((own) => [...own.values()])
}

const findEndMs = ({ changes }: SessionChanges): number | undefined =>
  changes[changes.findLastIndex(({ state }) => state === "up") + 1]?.atMs
