import type { BfdSessionReport } from "../bfd/messages.ts"
import type { BgpSessionReport } from "../session/messages.ts"
import type { HistoryEntry } from "./entry.ts"

/** Returns entries for the BGP session changes between two reports. Failed connection attempts are omitted. */
export function buildSessionEntries(
  before: readonly BgpSessionReport[],
  now: readonly BgpSessionReport[],
  atMs: number,
): readonly HistoryEntry[] {
  const known = new Map(before.map((session) => [session.name, session]))
  const entries: HistoryEntry[] = []
  for (const { name: peer, address, state, sinceMs, lastError } of now) {
    const earlier = known.get(peer)
    known.delete(peer)
    if (earlier === undefined) entries.push({ peer, address, atMs: Math.min(atMs, sinceMs), type: "session-wanted" })
    const [wasUp, isUp] = [earlier?.state === "established", state === "established"]
    // If the session is up in both status reports, a changed `sinceMs` means that it went down and came back up between them.
    const wasLost = wasUp && (!isUp || earlier?.sinceMs !== sinceMs)
    const lossReason = lastError ?? "the speaker is reconnecting to the BGP peer"
    if (wasLost) entries.push({ peer, address, atMs: sinceMs, type: "session-down", reason: lossReason })
    if (isUp && (!wasUp || wasLost)) entries.push({ peer, address, atMs: sinceMs, type: "session-up" })
  }
  const reason = "the BGPPeer no longer applies to this node"
  for (const { name: peer, address, state } of known.values()) {
    if (state === "established") entries.push({ peer, address, atMs, type: "session-down", reason })
    entries.push({ peer, address, atMs, type: "session-unwanted" })
  }
  return entries
}

/** Returns an entry for each BFD session that went up or down. */
export function buildBfdEntries(
  before: readonly BfdSessionReport[],
  now: readonly BfdSessionReport[],
): readonly HistoryEntry[] {
  const wasUp = new Map(before.map(({ key, state }) => [key, state === "up"]))
  return now.flatMap(({ key, state, peer: address, sinceMs: atMs, diagnostic }): HistoryEntry[] => {
    const isUp = state === "up"
    if (isUp === (wasUp.get(key) ?? false)) return []
    return [isUp ? { atMs, type: "path-up", address } : { atMs, type: "path-down", address, reason: diagnostic }]
  })
}
