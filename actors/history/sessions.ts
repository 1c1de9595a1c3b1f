import type { BfdSessionReport } from "../bfd/messages.ts"
import type { SessionReport } from "../session/messages.ts"
import type { HistoryEntry } from "./entry.ts"

/** Returns entries for the BGP session changes between two reports. Failed connection attempts are omitted. */
export function buildSessionEntries(
  before: readonly SessionReport[],
  now: readonly SessionReport[],
  atMs: number,
): readonly HistoryEntry[] {
  const known = new Map(before.map((session) => [session.name, session]))
  const changes = now.flatMap((session): HistoryEntry[] => {
    const earlier = known.get(session.name)
    known.delete(session.name)
    const [wasUp, isUp] = [earlier?.state === "established", session.state === "established"]
    const { sinceMs, lastError = "the session is reconnecting" } = session
    // The session may have flapped between the two reports.
    const wasLost = wasUp && (!isUp || earlier?.sinceMs !== sinceMs)
    return [
      ...(wasLost
        ? [{ ...getPeerFields(session), atMs: sinceMs, type: "session-down" as const, reasons: lastError }]
        : []),
      ...(isUp && (!wasUp || wasLost)
        ? [{ ...getPeerFields(session), atMs: sinceMs, type: "session-up" as const }]
        : []),
      ...(isUp && session.prefixesSent !== (wasLost ? 0 : (earlier?.prefixesSent ?? 0))
        ? [{ ...getPeerFields(session), atMs, type: "routes-sent" as const, routes: session.prefixesSent }]
        : []),
    ]
  })
  const closed = [...known.values()].filter(({ state }) => state === "established")
  return [
    ...changes,
    ...closed.map((session): HistoryEntry => {
      const reasons = "the BGPPeer no longer applies to this node"
      return { ...getPeerFields(session), atMs, type: "session-down", reasons }
    }),
  ]
}

/** Returns entries for the BFD sessions that went up or down between two reports. */
export function buildBfdEntries(
  before: readonly BfdSessionReport[],
  now: readonly BfdSessionReport[],
): readonly HistoryEntry[] {
  const wasUp = new Map(before.map(({ key, state }) => [key, state === "up"]))
  return now.flatMap(({ key, state, peer: address, sinceMs: atMs, diagnostic }): HistoryEntry[] => {
    const isUp = state === "up"
    if (isUp === (wasUp.get(key) ?? false)) return []
    return [isUp ? { atMs, type: "path-up", address } : { atMs, type: "path-down", address, reasons: diagnostic }]
  })
}

const getPeerFields = ({ name, address }: SessionReport) => ({ peer: name, address })
