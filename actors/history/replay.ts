import type { ServiceKey } from "../../config/objects.ts"
import type { SourcedHistoryEntry } from "./merge.ts"
import { SentPrefixes } from "./sent-prefixes.ts"
import { SilentNodes } from "./silence.ts"
import { WantedSessions } from "./wanted-sessions.ts"

/** The speaker of `by` answers for an address, with the MAC of `node`. */
export interface Answer {
  readonly by: string
  readonly node: string
  readonly sinceMs: number
}

export interface ReplayedAddress {
  readonly services: Set<ServiceKey>
  /** The latest comes last. */
  answers: readonly Answer[]
  /** The latest that there ever was. */
  newest?: Answer
  /** The one that clients use. */
  current?: Answer | undefined
}

/** Holds the last record of each speaker. Apply the entries oldest first. */
export class Replay {
  readonly addresses = new Map<string, ReplayedAddress>()
  readonly prefixes = new SentPrefixes()
  readonly sessions = new WantedSessions()
  readonly silent = new SilentNodes()
  /** The speakers whose entries tell all that they do. Those before 0.3.0 recorded only events. */
  readonly recording = new Set<string>()
  readonly #assigned = new Map<ServiceKey, readonly string[]>()

  /** Calls `onMove` for each address whose layer 2 node the entry changes. */
  apply(entry: SourcedHistoryEntry, onMove?: (ip: string, address: ReplayedAddress) => void): void {
    const { type, by } = entry
    this.silent.apply(entry)
    this.sessions.apply(entry)
    if ("service" in entry) this.#assign(entry)
    if ("prefixes" in entry) this.prefixes.apply(entry)

    const isReset = entry.component === "speaker" && resets.has(type)
    if (isReset) this.prefixes.forget(by)
    if (type === "recording-started") this.recording.add(by)
    else if (type === "recording-ended" || type === "started") this.recording.delete(by)

    const isAnswer = type === "answers-started" || type === "answers-ended"
    for (const ip of isAnswer ? entry.ips : isReset || verdicts.has(type) ? this.addresses.keys() : []) {
      const address = this.#getAddress(ip)
      const before = address.current?.node
      if (isAnswer || isReset) address.answers = address.answers.filter((answer) => answer.by !== by)
      if (type === "answers-started") addAnswer(address, { by, node: entry.owner ?? by, sinceMs: entry.atMs })
      address.current = address.answers.findLast((answer) => this.#isHeard(answer, address))
      if (address.current?.node !== before) onMove?.(ip, address)
    }
  }

  /** A node that is cut off believes that it answers, and a dead one never records that it has stopped. */
  #isHeard({ by, node }: Answer, { newest }: ReplayedAddress): boolean {
    return !this.silent.isDown(by) && (node === newest?.node || !this.silent.isReplaced(by))
  }

  #assign(entry: SourcedHistoryEntry & { readonly service: ServiceKey }): void {
    const { type, service } = entry
    if (type === "address-assigned" || type === "address-kept") {
      for (const ip of this.#assigned.get(service) ?? []) this.addresses.get(ip)?.services.delete(service)
      this.#assigned.set(service, entry.ips)
    }
    if (type === "address-released") for (const ip of entry.ips) this.#getAddress(ip).services.delete(service)
    // A speaker's entry counts too, because the records of a controller end with its Pod.
    else if ("ips" in entry && type !== "announcement-ended")
      for (const ip of entry.ips) this.#getAddress(ip).services.add(service)
  }

  #getAddress(ip: string): ReplayedAddress {
    return this.addresses.getOrInsertComputed(ip, () => ({ services: new Set(), answers: [] }))
  }
}

type EntryTypes = ReadonlySet<SourcedHistoryEntry["type"]>
const resets: EntryTypes = new Set(["started", "stopped", "recording-started", "recording-ended"] as const)
const verdicts: EntryTypes = new Set(["node-silent", "node-responds", "link-down", "link-up"] as const)

function addAnswer(address: ReplayedAddress, answer: Answer): void {
  address.answers = [...address.answers, answer].sort((a, b) => a.sinceMs - b.sinceMs)
  if (answer.sinceMs >= (address.newest?.sinceMs ?? -Infinity)) address.newest = answer
}
