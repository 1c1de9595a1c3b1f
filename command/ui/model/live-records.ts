import { reconstructState } from "../../../actors/history/historical-state.ts"
import type { SourcedHistoryEntry } from "../../../actors/history/merge.ts"
import { Replay } from "../../../actors/history/replay.ts"

/** The node through which clients reach a layer 2 address. */
export interface Layer2Announcer {
  readonly node: string
  /** The reason why the node took over the address, if the history records one. */
  readonly reason?: string
  /** The node that answers with the MAC of `node`, whose speaker is gone. */
  readonly standIn?: string
}

/** Entries of different nodes arrive up to this much out of order, which changes no verdict about a node. */
const disorderMs = 2_000

/** The present by the speakers' histories. Status objects lag by seconds, and tell elections rather than answers. */
export class LiveRecords {
  /** Counts the changes. */
  version = 0
  #replay = new Replay()
  #lastMs = -Infinity
  readonly #unread = new Set<string>()
  /** By address, while the node that has taken it answers. */
  readonly #takeovers = new Map<string, { readonly by: string; readonly reason?: string }>()

  /** `added` are the new ones among `all`. Both are sorted oldest first. */
  add(added: readonly SourcedHistoryEntry[], all: readonly SourcedHistoryEntry[]): void {
    if ((added[0]?.atMs ?? Infinity) < this.#lastMs - disorderMs) this.reset(all)
    else for (const entry of added) this.#replay.apply(entry)

    for (const entry of added)
      if (entry.type === "taken-over") for (const ip of entry.ips) this.#takeovers.set(ip, entry)
      else if (entry.type === "answers-ended" && entry.owner === undefined)
        for (const ip of entry.ips) if (this.#takeovers.get(ip)?.by === entry.by) this.#takeovers.delete(ip)
    this.#lastMs = all.at(-1)?.atMs ?? -Infinity
    if (added.some(({ component }) => component === "speaker")) this.version++
  }

  reset(all: readonly SourcedHistoryEntry[]): void {
    this.#replay = reconstructState(all, Infinity)
    this.#takeovers.clear()
    this.version++
  }

  /** Says whether the last request for a speaker's history was answered. Returns true if that is news. */
  setRead(node: string, isRead: boolean): boolean {
    if (isRead !== this.#unread.has(node)) return false
    if (isRead) this.#unread.delete(node)
    else this.#unread.add(node)
    this.version++
    return true
  }

  /** Returns true if all that the node does is known from here. */
  covers(node: string): boolean {
    return this.#replay.recording.has(node) && !this.#unread.has(node)
  }

  /** Of two nodes that both reach the API server, each reports the other as silent. Only the records tell which one is. */
  listCutOff(): readonly string[] {
    return this.#replay.silent.listCutOff().filter((node) => this.covers(node))
  }

  /** Returns true if the last answer is by a node that is not covered, and so may have ended. */
  isInDoubt(ip: string): boolean {
    const by = this.#replay.addresses.get(ip)?.current?.by
    return by !== undefined && !this.covers(by)
  }

  findAnnouncer(ip: string): Layer2Announcer | undefined {
    const { by, node } = this.#replay.addresses.get(ip)?.current ?? {}
    if (by === undefined || node === undefined || !this.covers(by)) return undefined
    if (by !== node) return { node, standIn: by }
    const taken = this.#takeovers.get(ip)
    return taken?.by === by && taken.reason ? { node, reason: taken.reason } : { node }
  }

  listServices(ip: string): readonly string[] {
    return [...(this.#replay.addresses.get(ip)?.services ?? [])]
  }

  /** Returns the sessions that have sent the address. */
  listSenders(ip: string): ReturnType<Replay["prefixes"]["listSenders"]> {
    return this.#replay.prefixes.listSenders(ip)
  }
}
