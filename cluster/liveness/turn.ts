import type { Ip } from "../../protocols/ip.ts"
import type { Address, Effect, Event, Happening, LivenessCounts, Peer, State, Watched } from "./state.ts"

type Mutable<T> = { -readonly [K in keyof T]: T[K] }
type Draft = Omit<Mutable<State>, "peers" | "addresses"> & { peers: Map<string, Peer>; addresses: Map<Ip, Address> }

/** What one call of `step` works on: a copy of the state, and the effects so far. */
export interface Turn {
  readonly draft: Draft
  readonly effects: Effect[]
  readonly nowMs: number
  /**
   * Whether these maps of the draft have been copied. They are copied at the first change, since most steps change
   * nothing.
   */
  readonly copied: { peers: boolean; addresses: boolean }
}

export const never = Number.NEGATIVE_INFINITY

export function beginTurn(state: State, nowMs: number): Turn {
  // The maps are only written by `writablePeers` and `writableAddresses`.
  const draft = { ...state } as Draft
  return { draft, effects: [], nowMs, copied: { peers: false, addresses: false } }
}

export function peerOf({ draft }: Turn, name: string): Peer {
  return draft.peers.get(name) ?? { ...newPeer, name }
}

const newPeer: Omit<Peer, "name"> = {
  mac: undefined,
  heardMs: never,
  silenceCounts: false,
  kernelMac: undefined,
  kernelHeardMs: never,
  kernelAskedMs: never,
  kernelTries: 0,
  kernelSilentMs: never,
  portWorks: false,
  nextPortMs: 0,
  nextProbeMs: 0,
  rotation: 0,
  outstanding: undefined,
  doubt: undefined,
}

export function setPeer(turn: Turn, name: string, patch: Partial<Peer>): Peer {
  const next = { ...peerOf(turn, name), ...patch }
  writablePeers(turn).set(name, next)
  return next
}

export function setAddress(turn: Turn, ip: Ip, patch: Partial<Address>): void {
  const address = turn.draft.addresses.get(ip)
  if (address !== undefined) writableAddresses(turn).set(ip, { ...address, ...patch })
}

export function writablePeers({ draft, copied }: Turn): Map<string, Peer> {
  if (!copied.peers) draft.peers = new Map(draft.peers)
  copied.peers = true
  return draft.peers
}

function writableAddresses({ draft, copied }: Turn): Map<Ip, Address> {
  if (!copied.addresses) draft.addresses = new Map(draft.addresses)
  copied.addresses = true
  return draft.addresses
}

export const newAddress = (watched: Watched): Address => ({
  ...watched,
  answering: watched.role === "own",
  holder: undefined,
  unansweredMs: undefined,
  inVain: undefined,
  takenFrom: undefined,
  takenMs: never,
  yieldedMs: undefined,
  splitReported: false,
  confirm: undefined,
  defendedMs: never,
  announcedOnceMs: never,
  announceOnceAtMs: undefined,
  reportedMs: never,
  claimant: undefined,
  ceasedMs: undefined,
  handingOverSinceMs: undefined,
  successor: undefined,
})

/** Makes sure that a tick comes by that time, even if all members answer before. */
export function tickBy({ draft }: Turn, atMs: number): void {
  draft.dueMs = Math.min(draft.dueMs, atMs)
  draft.answeredDueMs = Math.min(draft.answeredDueMs, atMs)
}

export function count({ draft }: Turn, what: Exclude<keyof LivenessCounts, "takeovers">): void {
  draft.counts = { ...draft.counts, [what]: draft.counts[what] + 1 }
}

export function happened(turn: Turn, happening: Happening): void {
  turn.effects.push({ kind: "happened", happening })
}

export function answeringChanged({ effects }: Turn): void {
  // This effect comes first: the table must not wait for log lines.
  if (effects[0]?.kind !== "answering-changed") effects.unshift({ kind: "answering-changed" })
}

/** The member's speaker was heard so lately that it is alive, whatever gossip says. */
export function heardLately({ draft, nowMs }: Turn, name: string): boolean {
  const peer = draft.peers.get(name)
  return peer !== undefined && nowMs - peer.heardMs <= 3 * draft.settings.probeEveryMs
}

/**
 * The member announces the address only on interfaces with other names, and its speaker was never heard here. While such a
 * member leads, nobody answers for the address on this segment. (The name alone proves nothing: the interfaces of one
 * segment can have different names on different nodes.)
 */
export const isElsewhere = (turn: Turn, { elsewhere }: Watched, name: string): boolean =>
  elsewhere?.includes(name) === true && peerOf(turn, name).mac === undefined

/** Whether this node watches the holder of the address, to take the address over when the holder is gone. */
export const isWatched = ({ role, answering, yieldedMs }: Address): boolean =>
  !answering && (role === "standby" || yieldedMs !== undefined)

export type EventOf<Kind extends Event["kind"]> = Extract<Event, { readonly kind: Kind }>
