/** Turns changes of a table of connection draining into the messages that delete and add set elements. */
import type { PassEntry, PassLink } from "../common/pass-table.ts"
import { parseAddressBytes } from "./ip-address.ts"
import { elementsPerMessage, encodeElements, type TableId } from "./nft-table.ts"
import { type Attributes, nftType } from "./nftables.ts"
import { hopMaps } from "./pass-rules.ts"

const noEntry: PassEntry = { hops: [], ports: [], endpoints: [] }
const toPort = (port: number) => Uint8Array.of(port >> 8, port)
const parse = (address: string) => parseAddressBytes(address) ?? new Uint8Array()
const toMac = (mac: string) => Buffer.from(mac.replaceAll(":", ""), "hex")

/** Encodes elements as soon as they fill a message. As objects, those of a large table would need most of a speaker's memory. */
class ElementWriter {
  readonly #encode: (set: string, elements: readonly Attributes[]) => readonly Uint8Array[]
  readonly #messages: Uint8Array[] = []
  readonly #open = new Map<string, Attributes[]>()

  constructor(id: TableId, type: number) {
    this.#encode = (set, elements) => encodeElements(id, type, set, elements)
  }

  push(set: string, element: Attributes): void {
    const elements = this.#open.get(set) ?? []
    this.#open.set(set, elements)
    if (elements.push(element) === elementsPerMessage) this.#messages.push(...this.#encode(set, elements.splice(0)))
  }

  finish(): readonly Uint8Array[] {
    return [...this.#messages, ...[...this.#open].flatMap(([set, elements]) => this.#encode(set, elements))]
  }
}

/** The changes of one transaction. */
export class ElementChanges {
  readonly deleted: ElementWriter
  readonly added: ElementWriter
  /** Thousands of entries have the same few hops. */
  readonly #hops = new Map<string, Uint8Array>()

  constructor(id: TableId) {
    this.deleted = new ElementWriter(id, nftType.deleteElements)
    this.added = new ElementWriter(id, nftType.newElements)
  }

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
    const key = parse(address)
    // Each part of a concatenation is padded to four bytes.
    const append = (part: Uint8Array) => Buffer.concat([key, part], key.length + Math.max(4, part.length))
    const [old, now] = [before ?? noEntry, after ?? noEntry]
    this.#compareKeys("addresses", before ? [key] : [], after ? [key] : [], (bytes) => bytes)
    this.#compareKeys("ports", old.ports, now.ports, (port) => append(toPort(port)))
    this.#compareKeys("endpoints", old.endpoints, now.endpoints, (pod) => append(parse(pod)))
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
    for (const key of old.difference(now)) this.deleted.push(set, { 1: { 1: encode(key) } })
    for (const key of now.difference(old)) this.added.push(set, { 1: { 1: encode(key) } })
  }

  #compareValues(map: string, key: Uint8Array, before: string | undefined, after: string | undefined): void {
    if (before === after) return
    if (before !== undefined) this.deleted.push(map, { 1: { 1: key } })
    if (after !== undefined) this.added.push(map, { 1: { 1: key }, 2: { 1: this.#parseHop(after) } })
  }

  #parseHop(address: string): Uint8Array {
    const bytes = this.#hops.get(address) ?? parse(address)
    this.#hops.set(address, bytes)
    return bytes
  }
}
