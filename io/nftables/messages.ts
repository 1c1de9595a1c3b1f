// Encodes the parts of a table as netlink messages.
import { addressFamily, netlinkFlag } from "../linux.ts"
import { type Attributes, encodeNetfilterMessage, nftablesSubsystem, toHostOrder } from "../netfilter.ts"
import { counterType, getNumber, type Named, toNumbered, toVerdict } from "./attributes.ts"
import type { Family } from "./expressions.ts"
import { type Chain, type DataType, type Datum, type Element, type SetLayout, types } from "./layout.ts"

/** A table's name and family. */
export interface TableId {
  readonly name: string
  readonly family: Family
}

/** The number of the message that adds each kind. The next two get and delete it. */
const subjects = { table: 0, chain: 3, rule: 6, set: 9, elements: 12, object: 18 }
const verbs = { add: 0, get: 1, delete: 2 }
type Subject = keyof typeof subjects
const hooks = { prerouting: 0, forward: 2, output: 3, postrouting: 4 }
const setFlags = { map: 8, timeout: 0x10, dynamic: 0x20 }
const verdictType = 0xffffff00
/** A rule goes to the end of its chain. */
const appendFlag = 0x800
/** So few that they are encoded before the garbage collector moves them to the old heap. */
const elementsPerMessage = 32

export const getMessageType = (verb: keyof typeof verbs, subject: Subject): number =>
  (nftablesSubsystem << 8) | (subjects[subject] + verbs[verb])

export const encode = <S extends Subject>(
  { name, family }: TableId,
  verb: keyof typeof verbs,
  subject: S,
  named: Named<S> = {},
  flags: number = verb === "add" ? netlinkFlag.create | appendFlag : 0,
): Uint8Array =>
  encodeNetfilterMessage(
    getMessageType(verb, subject),
    addressFamily[family],
    toNumbered(subject, { table: name, ...named }),
    flags,
  )

/** Deleting a missing table would fail. */
export const encodeRemoval = (id: TableId): readonly Uint8Array[] => [
  encode(id, "add", "table"),
  encode(id, "delete", "table"),
]

export const encodeCounter = (id: TableId, name: string): Uint8Array =>
  encode(id, "add", "object", { name, type: counterType, data: {} })

/** All chains precede the rules, which may name any of them. */
export const encodeChains = (id: TableId, chains: readonly Chain[]): readonly Uint8Array[] => [
  ...chains.map(({ name, base }) => {
    const hook = base && toNumbered("hook", { number: hooks[base.hook], priority: base.priority })
    return encode(id, "add", "chain", { name, hook, type: base?.type })
  }),
  ...chains.flatMap(({ name, rules }) =>
    rules.map((rule) => encode(id, "add", "rule", { chain: name, expressions: rule.flat() })),
  ),
]

/** Each part of a concatenation is padded to four bytes. */
const getBytes = ({ bytes }: DataType, parts: readonly DataType[]) =>
  parts.length > 1 ? Math.ceil(bytes / 4) * 4 : bytes
const sumBytes = (parts: readonly DataType[]) => parts.reduce((sum, part) => sum + getBytes(part, parts), 0)
const joinIds = (parts: readonly DataType[]) => parts.reduce((id, part) => (id << 6) | part.id, 0)

export function encodeSet(id: TableId, name: string, layout: SetLayout, index: number): Uint8Array {
  const { key, value, timeoutMs, size } = layout
  return encode(id, "add", "set", {
    name,
    id: index,
    flags: (value ? setFlags.map : 0) | (timeoutMs ? setFlags.timeout : 0) | (size ? setFlags.dynamic : 0),
    keyType: joinIds(key),
    keyBytes: sumBytes(key),
    valueType: value === "chain" ? verdictType : value && joinIds(value),
    valueBytes: value === "chain" ? undefined : value && sumBytes(value),
    timeoutMs: timeoutMs && BigInt(timeoutMs),
    description: size && toNumbered("description", { size }),
    note: encodeNote(layout),
  })
}

/** Encodes what only `nft list` reads of a set (NFTNL_UDATA_SET_*): a sequence of type, length and value. */
function encodeNote({ key, value }: SetLayout): Uint8Array | undefined {
  const [byteOrder, keyExample, valueExample, concatenation] = [0, 3, 4, 13]
  const join = (parts: readonly Uint8Array[], first = 0) =>
    Buffer.concat(parts.flatMap((part, index) => [Uint8Array.of(first + index, part.length), part]))
  const describe = ([kind = 0, ...settings]: readonly number[] = []) =>
    join([toHostOrder(kind), join(settings.map(toHostOrder))])
  const describeAll = (parts: readonly DataType[]) =>
    join([toHostOrder(concatenation), join(parts.map(({ example }) => describe(example)))])

  if (key.includes(types.index) && typeof value === "object")
    return Buffer.concat([join([describeAll(key)], keyExample), join([describeAll(value)], valueExample)])
  return key.length === 1 && key[0]?.isHostOrder ? join([toHostOrder(1)], byteOrder) : undefined
}

const [keyField, valueField] = [getNumber("element", "key"), getNumber("element", "value")]
const bytesField = getNumber("data", "bytes")

/** Encodes elements as soon as they fill a message. As objects, those of a large table would need most of a speaker's memory. */
export class ElementWriter {
  readonly #encode: (set: string, list: readonly Attributes[]) => Uint8Array
  readonly #sets: Readonly<Record<string, SetLayout>>
  readonly #isAdding: boolean
  readonly #messages: Uint8Array[] = []
  readonly #open = new Map<string, Attributes[]>()
  /** Neighboring elements have the same few addresses. */
  readonly #recent = new Map<Datum, Uint8Array>()

  constructor(id: TableId, verb: "add" | "delete", sets: Readonly<Record<string, SetLayout>>) {
    this.#encode = (set, list) => encode(id, verb, "elements", { set, list })
    this.#sets = sets
    this.#isAdding = verb === "add"
  }

  push([set, key, value]: Element): void {
    const layout = this.#sets[set]
    if (layout === undefined) throw new Error(`internal error: the table has no set ${set}`)
    const element: Record<number, Attributes> = { [keyField]: this.#toData(layout.key, key) }
    if (this.#isAdding && value !== undefined)
      element[valueField] =
        "name" in value ? toVerdict("goto", value.name) : this.#toData(layout.value as readonly DataType[], value)
    const list = this.#open.getOrInsertComputed(set, () => [])
    if (list.push(element) === elementsPerMessage) this.#messages.push(this.#encode(set, list.splice(0)))
  }

  finish(): readonly Uint8Array[] {
    const rest = [...this.#open].flatMap(([set, list]) => (list.length > 0 ? this.#encode(set, list) : []))
    return [...this.#messages, ...rest]
  }

  #toData(parts: readonly DataType[], data: readonly Datum[]): Attributes {
    if (this.#recent.size > 1_024) this.#recent.clear()
    const bytes = new Uint8Array(sumBytes(parts))
    let at = 0
    for (const [index, part] of parts.entries()) {
      const datum = data[index] ?? 0
      const isAddress = part === types.ipv4 || part === types.ipv6
      bytes.set(isAddress ? this.#recent.getOrInsertComputed(datum, part.encode) : part.encode(datum), at)
      at += getBytes(part, parts)
    }
    return { [bytesField]: bytes }
  }
}
