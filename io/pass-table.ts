import { getProbePort, type PassReadings, type PassTable, type PassTableApi } from "../common/pass-table.ts"
import { ok } from "../common/result.ts"
import { scanConnections } from "./conntrack.ts"
import { formatAddress, parseAddressBytes } from "./ip-address.ts"
import { addressFamily, netlinkFlag, netlinkNetfilter } from "./linux.ts"
import { listNetlinkAttributes, readNestedAttribute } from "./netlink.ts"
import { dumpNetlink, queryNetlink, withNetlinkSocket } from "./netlink-socket.ts"
import {
  addFlags,
  type Attributes,
  commitBatch,
  encodeNetfilterMessage,
  netfilterHeaderBytes,
  nftType,
  toHostOrder,
} from "./nftables.ts"
import type { SyscallResult } from "./outcome.ts"
import { buildPassRules, families, hopMaps } from "./pass-rules.ts"

/** How long the rules act after a write. It outlasts an upgrade, and ends the effect of a table that nobody maintains. */
const leaseMs = 90_000
const answerTimeoutMs = 60_000
/** Between conntrack (-200) and mangle (-150). */
const priority = -160
const elementsPerMessage = 500
const setFlags = { map: 8, timeout: 0x10, dynamic: 0x20 }
/** The types of keys, which only `nft list` reads. */
const keyTypes = { mac: 9, interfaceIndex: 20 }
/** Tells `nft list` that a set's keys are in host byte order (NFTNL_UDATA_SET_KEYBYTEORDER). */
const hostOrderNote = Uint8Array.of(0, 4, ...toHostOrder(1))
const counterType = 1

/** A table's name and family. */
interface TableId {
  readonly name: string
  readonly family: keyof typeof families
}

/** Returns access to the nftables table `name` of one family. */
export function createPassTableApi(name: string, family: TableId["family"]): PassTableApi {
  const id = { name, family }
  const title = `the nftables table ${family === "ipv4" ? "ip" : "ip6"} ${name}`
  return {
    readHops: () => readHops(id),
    write(table, before) {
      const known = before?.interfaceIndex === table.interfaceIndex ? before : undefined
      const created = known === undefined ? encodeTable(id, table.interfaceIndex) : []
      return commitBatch([...created, ...encodeChanges(id, table, known)], `cannot write ${title}`)
    },
    read: () => readState(id, `cannot read ${title}`),
    remove: () => commitBatch(encodeRemoval(id), `cannot delete ${title}`),
    scanConnections: (visit) => scanConnections(family, visit),
  }
}

/** Attribute 1 of each message is the table's name. */
const encode = ({ name, family }: TableId, type: number, attributes: Attributes = {}, flags = 0) =>
  encodeNetfilterMessage(type, addressFamily[family], { 1: name, ...attributes }, flags)

/** Deleting a missing table would fail. */
const encodeRemoval = (id: TableId) => [encode(id, nftType.newTable, {}, addFlags), encode(id, nftType.deleteTable)]

/** Replaces the table by one with the rules and empty sets. */
function encodeTable(id: TableId, interfaceIndex: number): readonly Uint8Array[] {
  const add = (type: number, attributes?: Attributes) => encode(id, type, attributes, addFlags)
  const { type, bytes } = families[id.family]
  const [key, toAddress] = [
    { 4: type, 5: bytes },
    { 3: setFlags.map, 6: type, 7: bytes },
  ]
  const sets: Record<string, Attributes> = {
    lease: { 3: setFlags.timeout, 4: keyTypes.interfaceIndex, 5: 4, 11: BigInt(leaseMs), 13: hostOrderNote },
    addresses: key,
    nodes: key,
    answered: { ...key, 3: setFlags.timeout | setFlags.dynamic, 11: BigInt(answerTimeoutMs) },
    peers: { 4: keyTypes.mac, 5: 6, ...toAddress },
    ...Object.fromEntries(hopMaps.map((map) => [map, { ...key, ...toAddress }])),
  }
  const chains = Object.entries(buildPassRules(id.family, interfaceIndex, getProbePort(id.name)))
  const hook = { 4: { 1: 0, 2: priority }, 7: "filter" }
  return [
    ...encodeRemoval(id),
    add(nftType.newTable),
    add(nftType.newObject, { 2: "passed", 3: counterType, 4: {} }),
    ...Object.entries(sets).map(([set, attributes], index) =>
      add(nftType.newSet, { 2: set, 10: index, ...attributes }),
    ),
    ...chains.map(([chain]) => add(nftType.newChain, { 3: chain, ...(chain === "prerouting" && hook) })),
    ...chains.flatMap(([chain, rules]) => rules.map((rule) => add(nftType.newRule, { 2: chain, 4: rule.flat() }))),
  ]
}

/** The elements of a set or map. Those of a set have an empty value. */
type Elements = ReadonlyMap<string, string>

function listElements({ peers, hops }: Omit<PassTable, "interfaceIndex">): ReadonlyMap<string, Elements> {
  const toSet = (keys: Iterable<string>) => new Map([...keys].map((key) => [key, ""]))
  const toHopMap = (index: number) =>
    new Map([...hops].flatMap(([ip, nodes]) => nodes.slice(index, index + 1).map((node) => [ip, node] as const)))
  return new Map([
    ["addresses", toSet(hops.keys())],
    ["nodes", toSet(peers.values())],
    ["peers", peers],
    ...hopMaps.map((map, index) => [map, toHopMap(index)] as const),
  ])
}

function encodeChanges(id: TableId, table: PassTable, before: PassTable | undefined): readonly Uint8Array[] {
  const messages = [
    encode(id, nftType.deleteElements, { 2: "lease" }),
    encode(id, nftType.newElements, { 2: "lease", 3: [{ 1: { 1: toHostOrder(table.interfaceIndex) } }] }, addFlags),
  ]
  if (table === before) return messages
  const push = (type: number, set: string, elements: readonly Attributes[], flags?: number) => {
    for (let at = 0; at < elements.length; at += elementsPerMessage)
      messages.push(encode(id, type, { 2: set, 3: elements.slice(at, at + elementsPerMessage) }, flags))
  }
  const old = before && listElements(before)
  for (const [set, wanted] of listElements(table)) {
    const known: Elements = old?.get(set) ?? new Map()
    const toKey = (key: string) => ({
      1: set === "peers" ? { 1: Buffer.from(key.replaceAll(":", ""), "hex") } : toData(key),
    })
    const removed = [...known].filter(([key, value]) => wanted.get(key) !== value)
    const added = [...wanted].filter(([key, value]) => known.get(key) !== value)
    push(
      nftType.deleteElements,
      set,
      removed.map(([key]) => toKey(key)),
    )
    push(
      nftType.newElements,
      set,
      added.map(([key, value]) => ({ ...toKey(key), ...(value && { 2: toData(value) }) })),
      addFlags,
    )
  }
  return messages
}

const toData = (address: string): Attributes => ({ 1: parseAddressBytes(address) ?? new Uint8Array() })

interface Element {
  readonly key: Uint8Array
  readonly value: Uint8Array | undefined
  readonly expiresMs: number
}

/** A missing table or set has no elements. */
function readElements(id: TableId, set: string): SyscallResult<readonly Element[]> {
  const request = encode(id, nftType.getElements, { 2: set }, netlinkFlag.dump)
  const decode = (body: DataView) =>
    listNetlinkAttributes(readNestedAttribute(toAttributes(body), 3)).map(([, element]) => ({
      key: readNestedAttribute(element, 1, 1) ?? new Uint8Array(),
      value: readNestedAttribute(element, 2, 1),
      expiresMs: toNumber(readNestedAttribute(element, 5)),
    }))
  const read = (fd: number) => dumpNetlink(fd, request, nftType.newElements, decode, `the nftables set ${set}`)
  const messages = withNetlinkSocket(read, netlinkNetfilter)
  return messages.ok ? ok(messages.value.flat()) : messages
}

const toAttributes = ({ buffer, byteOffset, byteLength }: DataView) =>
  new Uint8Array(buffer, byteOffset, byteLength).subarray(netfilterHeaderBytes)
const toNumber = (bytes: Uint8Array | undefined) =>
  bytes?.length === 8 ? Number(Buffer.from(bytes).readBigUInt64BE()) : 0

function readHops(id: TableId): SyscallResult<PassTable["hops"]> {
  const lease = readElements(id, "lease")
  if (!lease.ok) return lease
  const hops = new Map<string, readonly string[]>()
  for (const map of lease.value.length > 0 ? hopMaps : []) {
    const elements = readElements(id, map)
    if (!elements.ok) return elements
    for (const { key, value = key } of elements.value) {
      const address = formatAddress(key)
      hops.set(address, [...(hops.get(address) ?? []), formatAddress(value)])
    }
  }
  return ok(hops)
}

function readState(id: TableId, operation: string): SyscallResult<PassReadings> {
  const request = encode(id, nftType.getObject, { 2: "passed", 3: counterType })
  const counter = withNetlinkSocket((fd) => queryNetlink(fd, request, nftType.newObject, operation), netlinkNetfilter)
  if (!counter.ok) return counter
  const answered = readElements(id, "answered")
  if (!answered.ok) return answered
  return ok({
    answeredAgoMs: new Map(
      answered.value.map(({ key, expiresMs }) => [formatAddress(key), answerTimeoutMs - expiresMs]),
    ),
    passedPackets: toNumber(readNestedAttribute(toAttributes(counter.value), 4, 2)),
  })
}
