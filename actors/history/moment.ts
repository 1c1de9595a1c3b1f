import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ServiceKey } from "../../config/objects.ts"
import type { SourcedHistoryEntry } from "./merge.ts"
import { Replay } from "./replay.ts"
import type { Sender } from "./sent-prefixes.ts"
import type { SilentNodes } from "./silence.ts"
import { type Coverage, SpeakerLives, type SpeakerState } from "./speakers.ts"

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
  /** The nodes that had sent the address to a router. Here too, an unknown one is only the last known. */
  readonly bgp: readonly string[]
  /** The nodes that had sent it to each BGPPeer. */
  readonly routers: Readonly<Record<string, readonly string[]>>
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

/** A node that has lost an address to a takeover, but has its link and goes on recording, has failed only on that segment. */
export function getSpeakerState(node: string, atMs: number, lives: SpeakerLives, silent: SilentNodes): SpeakerState {
  const state = lives.getState(node, atMs)
  const isGone = state !== "running" || silent.isUnplugged(node)
  return silent.isDown(node) || (isGone && silent.isReplaced(node)) ? "silent" : state
}

const listNodes = (senders: readonly Sender[]): readonly string[] =>
  [...new Set(senders.map(({ node }) => node))].sort()

/** Reconstructs the time `atMs`. `entries` are all of them, oldest first: the later ones tell which records had ended. */
export function reconstructMoment(
  entries: Iterable<SourcedHistoryEntry>,
  coverage: readonly Coverage[],
  atMs: number,
): Moment {
  const [replay, lives] = [new Replay(), new SpeakerLives(coverage)]
  /** For each address, the next node that it was taken from. */
  const takenFrom = new Map<string, string>()
  for (const entry of entries) {
    lives.apply(entry)
    if (entry.atMs <= atMs) replay.apply(entry)
    else if (entry.type === "taken-over" || entry.type === "stood-in")
      for (const ip of entry.ips) takenFrom.getOrInsert(ip, entry.type === "taken-over" ? entry.from : entry.node)
  }

  const named = lives.lastMentionMs.entries().flatMap(([node, lastMs]) => (atMs < lastMs + forgetMs ? [node] : []))
  const names = [...new Set([...coverage.map(({ name }) => name), ...named])].sort()
  const states = names.map((node) => [node, getSpeakerState(node, atMs, lives, replay.silent)] as const)
  const speakers = new Map(
    states.map(([node, state]) => [node, state === "running" && !replay.recording.has(node) ? "unknown" : state]),
  )

  const addresses = replay.addresses.entries().map(([ip, { services, current }]) => {
    // The records of a deleted node are gone, but its successor's name it.
    const from = takenFrom.get(ip)
    const former = services.size > 0 && speakers.get(from ?? "") === "unknown" ? from : undefined
    const senders = replay.prefixes
      .listSenders(ip)
      .filter(({ node }) => speakers.get(node) === "running" || speakers.get(node) === "unknown")
    const byPeer = Map.groupBy(senders, ({ peer }) => peer).entries()
    const address = omitUndefined<PastAddress>({
      services: [...services],
      layer2: current?.node ?? former,
      bgp: listNodes(senders),
      routers: Object.fromEntries(byPeer.map(([peer, own]) => [peer, listNodes(own)])),
    })
    return [ip, address] as const
  })
  const sessions = states.flatMap(([node, speaker]) =>
    Array.from(replay.sessions.listAt(node, atMs), ([peer, { address, isUp }]) => ({
      node,
      peer,
      address,
      state: getSessionState(isUp, speaker),
    })),
  )
  return { speakers, addresses: new Map(addresses), sessions }
}
