import type { BfdSessionReport } from "../bfd/messages.ts"
import type { SessionReport } from "../session/messages.ts"
import type { Entry } from "./entry.ts"

/** The sessions that came up or went down between two reports. Tries to connect are no news. */
export function sessionEntries(
  before: readonly SessionReport[],
  now: readonly SessionReport[],
  atMs: number,
): readonly Entry[] {
  const known = new Map(before.map((session) => [session.name, session]))
  const changes = now.flatMap((session): Entry[] => {
    const earlier = known.get(session.name)
    known.delete(session.name)
    const [was, is] = [earlier?.state === "established", session.state === "established"]
    const { sinceMs, lastError = "it is connecting again" } = session
    // It may have gone and come back between two reports.
    const wasLost = was && (!is || earlier?.sinceMs !== sinceMs)
    return [
      ...(wasLost ? [{ ...aboutOf(session), atMs: sinceMs, what: "session-down" as const, because: lastError }] : []),
      ...(is && (!was || wasLost) ? [{ ...aboutOf(session), atMs: sinceMs, what: "session-up" as const }] : []),
      ...(is && session.prefixesSent !== (wasLost ? 0 : (earlier?.prefixesSent ?? 0))
        ? [{ ...aboutOf(session), atMs, what: "routes-sent" as const, routes: session.prefixesSent }]
        : []),
    ]
  })
  const gone = [...known.values()].filter(({ state }) => state === "established")
  return [
    ...changes,
    ...gone.map((session): Entry => {
      const because = "the BGPPeer no longer applies to this node"
      return { ...aboutOf(session), atMs, what: "session-down", because }
    }),
  ]
}

/** The same for the paths that BFD watches. */
export function pathEntries(before: readonly BfdSessionReport[], now: readonly BfdSessionReport[]): readonly Entry[] {
  const wasUp = new Map(before.map(({ key, state }) => [key, state === "up"]))
  return now.flatMap(({ key, state, peer: address, sinceMs: atMs, diagnostic }): Entry[] => {
    const isUp = state === "up"
    if (isUp === (wasUp.get(key) ?? false)) return []
    return [isUp ? { atMs, what: "path-up", address } : { atMs, what: "path-down", address, because: diagnostic }]
  })
}

const aboutOf = ({ name, address }: SessionReport) => ({ peer: name, address })
