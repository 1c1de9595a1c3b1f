import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ServiceKey } from "../../config/objects.ts"
import type { SourcedHistoryEntry } from "./merge.ts"
import { Replay } from "./replay.ts"
import { type Coverage, SpeakerLives, type SpeakerState } from "./speakers.ts"
import { markStandIns } from "./stand-ins.ts"

/** The cluster at a past time, by the records alone. `troupe history --at` and the dashboard both show this. */
export interface Moment {
  /** The nodes that the records name, sorted. */
  readonly speakers: ReadonlyMap<string, SpeakerState>
  readonly addresses: ReadonlyMap<string, PastAddress>
  /** The sessions that were wanted, as far as that is recorded. */
  readonly sessions: readonly PastSession[]
}

interface PastAddress {
  readonly services: readonly ServiceKey[]
  /** The node that answered ARP or NDP. If its state is unknown, it is only the last one known. */
  readonly layer2?: string
  /** The running speakers that announced the address by BGP. */
  readonly bgp: readonly string[]
}

export interface PastSession {
  readonly node: string
  readonly peer: string
  readonly address: string
  readonly state: "up" | "down" | "unknown"
}

/** A node without records may have been deleted, and so leaves the past this long after the last word about it. */
const forgetMs = 3_600_000

/** Returns the state of a session that its speaker has last recorded as `isUp`. */
export const getSessionState = (isUp: boolean, speaker: SpeakerState): PastSession["state"] =>
  speaker === "unknown" ? "unknown" : speaker === "running" && isUp ? "up" : "down"

/** Reconstructs the time `atMs`. `entries` are all of them, oldest first: the later ones tell which records had ended. */
export function reconstructMoment(
  entries: Iterable<SourcedHistoryEntry>,
  coverage: readonly Coverage[],
  atMs: number,
): Moment {
  const [replay, lives] = [new Replay(), new SpeakerLives(coverage)]
  /** For each address, the node that it was taken from, if that is the next thing that layer 2 has recorded of it. */
  const takenFrom = new Map<string, string | undefined>()
  for (const entry of markStandIns(entries)) {
    lives.apply(entry)
    if (entry.atMs <= atMs) replay.apply(entry)
    else if (entry.component === "speaker" && "ips" in entry && !("protocol" in entry && entry.protocol === "bgp"))
      for (const ip of entry.ips)
        if (!takenFrom.has(ip) && !entry.isStandIn)
          takenFrom.set(
            ip,
            entry.type === "taken-over" ? entry.from : entry.type === "stood-in" ? entry.node : undefined,
          )
  }

  const silent = new Set(replay.silent.list())
  const named = lives.lastMentionMs.entries().flatMap(([node, lastMs]) => (atMs < lastMs + forgetMs ? [node] : []))
  const names = [...new Set([...coverage.map(({ name }) => name), ...named])].sort()
  const speakers = new Map(
    names.map((node) => [node, silent.has(node) ? "silent" : lives.getState(node, atMs)] as const),
  )

  const addresses = replay.addresses.entries().map(([ip, { services, layer2, bgp }]) => {
    // The records of a deleted node are gone, but its successor's name it.
    const from = takenFrom.get(ip)
    const former = services.size > 0 && speakers.get(from ?? "") === "unknown" ? from : undefined
    const routing = [...bgp].filter((node) => speakers.get(node) === "running")
    return [
      ip,
      omitUndefined<PastAddress>({ services: [...services], layer2: layer2 ?? former, bgp: routing }),
    ] as const
  })
  const sessions = [...speakers].flatMap(([node, speaker]) =>
    Array.from(replay.sessions.listAt(node, atMs), ([peer, { address, isUp }]) => ({
      node,
      peer,
      address,
      state: getSessionState(isUp, speaker),
    })),
  )
  return { speakers, addresses: new Map(addresses), sessions }
}
