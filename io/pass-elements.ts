/** Turns changes of a table of connection draining into the set elements to delete and to add. */
import type { PassEntry, PassLink } from "../common/pass-table.ts"
import { parseAddressBytes } from "./ip-address.ts"
import type { Attributes } from "./nftables.ts"
import { hopMaps } from "./pass-rules.ts"

const noEntry: PassEntry = { hops: [], ports: [], endpoints: [] }
const toPort = (port: number) => Uint8Array.of(port >> 8, port)
const toMac = (mac: string) => Buffer.from(mac.replaceAll(":", ""), "hex")

/** The changes of one transaction, by set. */
export class ElementChanges {
  readonly deleted = new Map<string, Attributes[]>()
  readonly added = new Map<string, Attributes[]>()
  /** Thousands of entries have the same few hops. */
  readonly #parsed = new Map<string, Uint8Array>()

  compareLinks(before: PassLink | undefined, after: PassLink): void {
    if (before === after) return
    for (let index = 0; index < Math.max(before?.nodes.length ?? 0, after.nodes.length); index++)
      this.#compareValues("nodes", toPort(index + 1), before?.nodes[index], after.nodes[index])
    const [old, now] = [[...(before?.peers.keys() ?? [])], [...after.peers.keys()]]
    this.#compareKeys("macs", old, now, toMac)
    for (const mac of new Set([...old, ...now]))
      this.#compareValues("peers", toMac(mac), before?.peers.get(mac), after.peers.get(mac))
  }

  compareEntries(address: string, before: PassEntry | undefined, after: PassEntry | undefined): void {
    const key = this.#parse(address)
    // Each part of a concatenation is padded to four bytes.
    const append = (part: Uint8Array) => Buffer.concat([key, part], key.length + Math.max(4, part.length))
    const [old, now] = [before ?? noEntry, after ?? noEntry]
    this.#compareKeys("addresses", before ? [key] : [], after ? [key] : [], (bytes) => bytes)
    this.#compareKeys("ports", old.ports, now.ports, (port) => append(toPort(port)))
    this.#compareKeys("endpoints", old.endpoints, now.endpoints, (pod) => append(this.#parse(pod)))
    for (const [index, map] of hopMaps.entries()) this.#compareValues(map, key, old.hops[index], now.hops[index])
  }

  #compareKeys<Key>(
    set: string,
    before: readonly Key[],
    after: readonly Key[],
    encode: (key: Key) => Uint8Array,
  ): void {
    if (before.length === after.length && before.every((key, index) => key === after[index])) return
    const [old, now] = [new Set(before), new Set(after)]
    for (const key of old.difference(now)) push(this.deleted, set, { 1: { 1: encode(key) } })
    for (const key of now.difference(old)) push(this.added, set, { 1: { 1: encode(key) } })
  }

  #compareValues(map: string, key: Uint8Array, before: string | undefined, after: string | undefined): void {
    if (before === after) return
    if (before !== undefined) push(this.deleted, map, { 1: { 1: key } })
    if (after !== undefined) push(this.added, map, { 1: { 1: key }, 2: { 1: this.#parse(after) } })
  }

  #parse(address: string): Uint8Array {
    const bytes = this.#parsed.get(address) ?? parseAddressBytes(address) ?? new Uint8Array()
    this.#parsed.set(address, bytes)
    return bytes
  }
}

function push(bySet: Map<string, Attributes[]>, set: string, element: Attributes): void {
  const elements = bySet.get(set) ?? []
  elements.push(element)
  bySet.set(set, elements)
}
