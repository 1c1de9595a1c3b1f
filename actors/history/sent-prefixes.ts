import { getIpFamily, parseIp } from "../../protocols/ip.ts"
import { getAddressBits, toEnclosingPrefix } from "../../protocols/prefix.ts"
import type { SourcedHistoryEntry } from "./merge.ts"

/** A BGP session. `SentPrefixes` has one object for each. */
export interface Sender {
  readonly node: string
  readonly peer: string
}

/** Follows which sessions have sent each prefix. */
export class SentPrefixes {
  readonly #senders = new Map<string, Map<string, Sender>>()
  readonly #byPrefix = new Map<string, Set<Sender>>()
  readonly #lengths = new Set<number>()

  apply({
    type,
    by: node,
    peer,
    prefixes,
  }: SourcedHistoryEntry & { readonly prefixes: readonly string[]; readonly peer: string }): void {
    const sender = this.#senders.getOrInsertComputed(node, () => new Map()).getOrInsert(peer, { node, peer })
    for (const prefix of prefixes)
      if (type === "prefixes-sent") {
        this.#byPrefix.getOrInsertComputed(prefix, () => new Set()).add(sender)
        this.#lengths.add(Number(prefix.split("/")[1]))
      } else this.#remove(prefix, sender)
  }

  forget(node: string): void {
    for (const sender of this.#senders.get(node)?.values() ?? [])
      for (const prefix of this.#byPrefix.keys()) this.#remove(prefix, sender)
    this.#senders.delete(node)
  }

  /** Returns the sessions that have sent the address, alone or in an aggregate. */
  listSenders(address: string): readonly Sender[] {
    const ip = this.#byPrefix.size === 0 ? undefined : parseIp(address)
    if (ip === undefined) return []
    const bits = getAddressBits(getIpFamily(ip))
    const lengths = this.#lengths.values().filter((length) => Number.isInteger(length) && length >= 0 && length <= bits)
    const prefixes = lengths.map((length) => (length === bits ? `${ip}/${bits}` : toEnclosingPrefix(ip, length).text))
    return [...new Set(prefixes.flatMap((prefix) => this.#byPrefix.get(prefix) ?? []))]
  }

  #remove(prefix: string, sender: Sender): void {
    const senders = this.#byPrefix.get(prefix)
    if (senders?.delete(sender) && senders.size === 0) this.#byPrefix.delete(prefix)
  }
}
