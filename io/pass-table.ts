// Writes and reads, over netlink, the nftables table with which a node passes packets of unknown connections to other nodes.
// `common/pass-table.ts` explains that table and its terms, and `io/pass-rules.ts` has its rules.
import { randomBytes } from "node:crypto"
import { setOrDelete } from "../common/collections.ts"
import {
  getProbePort,
  type PassEntry,
  type PassLink,
  type PassReadings,
  type PassTableApi,
} from "../common/pass-table.ts"
import { err, ok } from "../common/result.ts"
import { scanConnections } from "./conntrack.ts"
import { formatAddress } from "./ip-address.ts"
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
import { ElementChanges } from "./pass-elements.ts"
import { buildPassRules, families, hopMaps } from "./pass-rules.ts"

/** How long the rules act after a write. It outlasts an upgrade, and ends the effect of a table that nobody maintains. */
const leaseMs = 90_000
const answerTimeoutMs = 60_000
/** How long a flooded address passes no further flows. */
const floodMs = 1_000
/** How long a flow that another node has taken may be idle and still pass during a flood, and how many may. */
const flows = { timeoutMs: 120_000, size: 65_535 }
/** Between conntrack (-200) and mangle (-150). */
const priority = -160
const elementsPerMessage = 500
const setFlags = { map: 8, timeout: 0x10, dynamic: 0x20 }
/** The types of keys, which only `nft list` reads. */
const keyTypes = { mac: 9, port: 13, mark: 19, interfaceName: 41 }
const interfaceNameBytes = 16
/** Tells `nft list` that a set's keys are in host byte order (NFTNL_UDATA_SET_KEYBYTEORDER). */
const hostOrderNote = Uint8Array.of(0, 4, ...toHostOrder(1))
const counterType = 1

/** A table's name and family. */
interface TableId {
  readonly name: string
  readonly family: keyof typeof families
}

/** Returns access to the nftables table `installation`, or with an interface to `installation.interfaceName`. */
export function createPassTableApi(
  installation: string,
  family: TableId["family"],
  interfaceName?: string,
): PassTableApi {
  // nft cannot read other characters in a name.
  const suffix = interfaceName === undefined ? "" : `.${interfaceName.replaceAll(/[^\w.-]/g, "/")}`
  const id = { name: installation + suffix, family }
  const title = `the nftables table ${family === "ipv4" ? "ip" : "ip6"} ${id.name}`
  const written = new Map<string, PassEntry>()
  let writtenLink: PassLink | undefined
  /** Each write replaces it, so a saved copy of the table has another. */
  let serial: Uint8Array | undefined

  function write(first: readonly Uint8Array[], link: PassLink, entries: ReadonlyMap<string, PassEntry | undefined>) {
    const changes = new ElementChanges()
    changes.compareLinks(writtenLink, link)
    for (const [address, entry] of entries) {
      changes.compareEntries(address, written.get(address), entry)
      setOrDelete(written, address, entry)
    }
    if (serial !== undefined) changes.deleted.set("serial", [{ 1: { 1: serial } }])
    writtenLink = link
    serial = randomBytes(4)
    const name = Buffer.concat([Buffer.from(link.interfaceName)], interfaceNameBytes)
    changes.added.set("serial", [{ 1: { 1: serial } }]).set("lease", [{ 1: { 1: name } }])
    return commitBatch([...first, ...encodeChanges(id, changes)], `cannot write ${title}`)
  }

  return {
    readHops: () => readHops(id),
    create(link, entries) {
      written.clear()
      writtenLink = serial = undefined
      return write(encodeTable(id, link.interfaceIndex, getProbePort(installation)), link, entries)
    },
    update: (link, changes) => write([encode(id, nftType.deleteElements, { 2: "lease" })], link, changes),
    read: () => readState(id, serial, `cannot read ${title}`),
    remove: () => commitBatch(encodeRemoval(id), `cannot delete ${title}`),
    scanConnections: (visit) => scanConnections(family, visit),
  }
}

/**
 * Encodes a message about the table. Its attribute 1 is the table's name. The other numbers depend on the message:
 * - A chain (NFTA_CHAIN_*): 3 is its name, 7 its type, and 4 its hook. There, 1 is the hook's number (0: prerouting), and 2 the priority.
 * - A rule (NFTA_RULE_*): 2 is its chain, and 4 its expressions.
 * - A counter (NFTA_OBJ_*): 2 is its name, 3 the type of object, and 4 its data, in which 2 is the number of packets.
 * - A set (NFTA_SET_*): 2 is its name, and 10 its number in the transaction. `defineSets` has the others.
 * - Elements (NFTA_SET_ELEM_LIST_*): 2 is their set, and 3 their list. Without a list, a deletion empties the set.
 * - One element of that list (NFTA_SET_ELEM_*): 1 is its key, 2 its value in a map, and 5 the milliseconds until it expires.
 *   A key or a value has its bytes in a further attribute 1, as in `{ 1: { 1: key } }`.
 */
const encode = ({ name, family }: TableId, type: number, attributes: Attributes = {}, flags = 0) =>
  encodeNetfilterMessage(type, addressFamily[family], { 1: name, ...attributes }, flags)

/** Deleting a missing table would fail. */
const encodeRemoval = (id: TableId) => [encode(id, nftType.newTable, {}, addFlags), encode(id, nftType.deleteTable)]

/** Returns the type and length of a key of several parts. Each part has six bits of the type, and is padded to four bytes. */
const concatenate = (...parts: readonly { 4: number; 5: number }[]) => ({
  4: parts.reduce((type, part) => (type << 6) | part[4], 0),
  5: parts.reduce((length, part) => length + Math.max(4, part[5]), 0),
})

/** Replaces the table by one with the rules and empty sets. */
function encodeTable(id: TableId, interfaceIndex: number, probePort: number): readonly Uint8Array[] {
  const add = (type: number, attributes?: Attributes) => encode(id, type, attributes, addFlags)
  const chains = Object.entries(buildPassRules(id.family, interfaceIndex, probePort))
  const hook = { 4: { 1: 0, 2: priority }, 7: "filter" }
  return [
    ...encodeRemoval(id),
    add(nftType.newTable),
    ...["passed", "limited"].map((counter) => add(nftType.newObject, { 2: counter, 3: counterType, 4: {} })),
    ...Object.entries(defineSets(id.family)).map(([set, attributes], index) =>
      add(nftType.newSet, { 2: set, 10: index, ...attributes }),
    ),
    ...chains.map(([chain]) => add(nftType.newChain, { 3: chain, ...(chain === "prerouting" && hook) })),
    ...chains.flatMap(([chain, rules]) => rules.map((rule) => add(nftType.newRule, { 2: chain, 4: rule.flat() }))),
  ]
}

/**
 * Returns the attributes of each set, by the set's name. They are numbered as NFTA_SET_*: 3 is the flags, 4 and 5 the key's type
 * and length, 6 and 7 those of a map's value, 9 the size, 11 the timeout, and 13 a note for `nft list`.
 */
function defineSets(family: TableId["family"]): Record<string, Attributes> {
  const { type, bytes } = families[family]
  const address = { 4: type, 5: bytes }
  const port = { 4: keyTypes.port, 5: 2 }
  const mac = { 4: keyTypes.mac, 5: 6 }
  const toAddress = { 3: setFlags.map, 6: type, 7: bytes }
  const filledByRules = (timeoutMs: number) => ({ 3: setFlags.timeout | setFlags.dynamic, 11: BigInt(timeoutMs) })

  return {
    lease: {
      3: setFlags.timeout,
      4: keyTypes.interfaceName,
      5: interfaceNameBytes,
      11: BigInt(leaseMs),
      13: hostOrderNote,
    },
    serial: { 4: keyTypes.mark, 5: 4, 13: hostOrderNote },
    addresses: address,
    ports: concatenate(address, port),
    endpoints: concatenate(address, address),
    nodes: { ...port, ...toAddress },
    macs: mac,
    peers: { ...mac, ...toAddress },
    ...Object.fromEntries(hopMaps.map((map) => [map, { ...address, ...toAddress }])),
    answered: { ...mac, ...filledByRules(answerTimeoutMs) },
    flows: { ...concatenate(address, address, port, port), ...filledByRules(flows.timeoutMs), 9: { 1: flows.size } },
    flooded: { ...address, ...filledByRules(floodMs) },
  }
}

function encodeChanges(id: TableId, { deleted, added }: ElementChanges): readonly Uint8Array[] {
  const messages: Uint8Array[] = []
  const push = (type: number, set: string, elements: readonly Attributes[], flags?: number) => {
    for (let at = 0; at < elements.length; at += elementsPerMessage)
      messages.push(encode(id, type, { 2: set, 3: elements.slice(at, at + elementsPerMessage) }, flags))
  }
  for (const [set, elements] of deleted) push(nftType.deleteElements, set, elements)
  for (const [set, elements] of added) push(nftType.newElements, set, elements, addFlags)
  return messages
}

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

function readHops(id: TableId): ReturnType<PassTableApi["readHops"]> {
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

function readCounter(id: TableId, name: string, operation: string): SyscallResult<number> {
  const request = encode(id, nftType.getObject, { 2: name, 3: counterType })
  const counter = withNetlinkSocket((fd) => queryNetlink(fd, request, nftType.newObject, operation), netlinkNetfilter)
  return counter.ok ? ok(toNumber(readNestedAttribute(toAttributes(counter.value), 4, 2))) : counter
}

const formatMac = (mac: Uint8Array) => Array.from(mac, (byte) => byte.toString(16).padStart(2, "0")).join(":")

function readState(id: TableId, serial: Uint8Array | undefined, operation: string): SyscallResult<PassReadings> {
  const serials = readElements(id, "serial")
  if (!serials.ok) return serials
  if (serial === undefined || !Buffer.concat(serials.value.map(({ key }) => key)).equals(serial))
    return err({ code: "ESTALE", message: `${operation}: it was deleted or replaced` })
  const passed = readCounter(id, "passed", operation)
  if (!passed.ok) return passed
  const limited = readCounter(id, "limited", operation)
  if (!limited.ok) return limited
  const answered = readElements(id, "answered")
  if (!answered.ok) return answered
  return ok({
    answeredAgoMs: new Map(answered.value.map(({ key, expiresMs }) => [formatMac(key), answerTimeoutMs - expiresMs])),
    packets: { passed: passed.value, limited: limited.value },
  })
}
