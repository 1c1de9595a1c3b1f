import type { SourcedHistoryEntry } from "./merge.ts"

interface WantedSession {
  readonly address: string
  readonly isUp: boolean
  /** Set while only an earlier process of the speaker has wanted it: until when that counts. */
  readonly untilMs?: number
}

/** A speaker that starts has named its sessions by then. */
const startMs = 30_000

/** Follows the BGP sessions that each speaker wants, and whether it has last recorded them as up. */
export class WantedSessions {
  readonly #byNode = new Map<string, Map<string, WantedSession>>()

  apply(entry: SourcedHistoryEntry): void {
    const { type, by, atMs } = entry
    const own = this.#byNode.get(by) ?? new Map<string, WantedSession>()
    if (type === "started" || type === "stopped")
      for (const [peer, session] of own)
        own.set(peer, {
          ...session,
          isUp: false,
          ...(type === "started" && { untilMs: session.untilMs ?? atMs + startMs }),
        })
    else if (type === "session-unwanted") own.delete(entry.peer)
    else if (type === "session-wanted" || type === "session-up" || type === "session-down") {
      const isUp = type === "session-wanted" ? own.get(entry.peer)?.isUp === true : type === "session-up"
      this.#byNode.set(by, own.set(entry.peer, { address: entry.address, isUp }))
    }
  }

  /** Returns a node's sessions by the name of the BGPPeer. */
  listAt(node: string, atMs: number): ReadonlyMap<string, WantedSession> {
    return new Map([...(this.#byNode.get(node) ?? [])].filter(([, { untilMs = Infinity }]) => atMs < untilMs))
  }
}
