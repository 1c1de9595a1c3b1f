// How a table is described. `table.ts` writes it.
import { toHostOrder } from "../netfilter.ts"
import { metaKeys, type Rule, toBytes } from "./expressions.ts"

/** A part of a key or of a value: an address, a name or a number. */
export type Datum = string | number

/** The type of such a part. */
export interface DataType {
  /** Only `nft list` reads it. */
  readonly id: number
  readonly bytes: number
  readonly encode: (datum: Datum) => Uint8Array
  readonly isHostOrder?: true
  /**
   * An expression of this type, in the numbers that nft keeps for a set's `typeof`: its kind, and then its settings. Without
   * them, nft cannot read back a key that has a plain number.
   */
  readonly example?: readonly number[]
}

const kinds = { payload: 7, meta: 9, numgen: 23 }
const asNumber = { bytes: 4, encode: (datum: Datum) => toHostOrder(Number(datum)), isHostOrder: true } as const
const encodeAddress = (datum: Datum) => toBytes(String(datum))

export const types = {
  ipv4: { id: 7, bytes: 4, encode: encodeAddress, example: [kinds.payload, 12, 12] },
  ipv6: { id: 8, bytes: 16, encode: encodeAddress, example: [kinds.payload, 13, 9] },
  mac: { id: 9, bytes: 6, encode: (mac) => Buffer.from(String(mac).replaceAll(":", ""), "hex") },
  protocol: { id: 12, bytes: 1, encode: (one) => Uint8Array.of(Number(one)), example: [kinds.meta, metaKeys.l4proto] },
  port: {
    id: 13,
    bytes: 2,
    encode: (port) => Uint8Array.of(Number(port) >> 8, Number(port)),
    example: [kinds.payload, 11, 2],
  },
  index: { id: 4, ...asNumber, example: [kinds.numgen, 1, 2, 0] },
  mark: { id: 19, ...asNumber },
  user: { id: 24, ...asNumber },
  interface: { id: 41, bytes: 16, encode: (name) => Buffer.concat([Buffer.from(String(name))], 16), isHostOrder: true },
} as const satisfies Record<string, DataType>

export interface SetLayout {
  readonly key: readonly DataType[]
  /** Makes it a map. */
  readonly value?: readonly DataType[] | "chain"
  readonly timeoutMs?: number
  /** Set if rules add the elements: how many they may. */
  readonly size?: number
}

export interface Chain {
  readonly name: string
  /** The nat chains of a hook all run at the priority -100, and their own only orders them. */
  readonly base?: {
    readonly type: "nat" | "filter"
    readonly hook: "prerouting" | "forward" | "output" | "postrouting"
    readonly priority: number
  }
  readonly rules: readonly Rule[]
}

/** A chain that exists while an element leads to it. Its name must differ whenever its rules do. */
export interface SharedChain {
  readonly name: string
  readonly buildRules: () => readonly Rule[]
}

export type Element = readonly [set: string, key: readonly Datum[], value?: readonly Datum[] | SharedChain]

/** A table of `common/table-api.ts`. No two entries may have the same element. */
export interface TableLayout<Head, Entry> {
  /** The key of the set `lease`, and its elements. They expire, so the rules must act only on what is in that set. */
  readonly lease: { readonly key: DataType; readonly list: (head: Head) => readonly Datum[] }
  readonly sets: Readonly<Record<string, SetLayout>>
  readonly counters?: readonly string[]
  readonly buildChains: (head: Head) => readonly Chain[]
  readonly listHead?: (head: Head) => Iterable<Element>
  readonly listEntry: (address: string, entry: Entry) => Iterable<Element>
}

/** kube-proxy's DNAT has this priority, in both of its modes. */
export const dnatPriority = -100
