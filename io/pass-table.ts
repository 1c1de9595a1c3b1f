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
import { ok } from "../common/result.ts"
import { scanConnections } from "./conntrack.ts"
import { formatAddress } from "./ip-address.ts"
import { netlinkNetfilter } from "./linux.ts"
import { readNestedAttribute } from "./netlink.ts"
import { queryNetlink, withNetlinkSocket } from "./netlink-socket.ts"
import {
  checkSerial,
  concatenate,
  describeTable,
  encode,
  encodeRemoval,
  hostOrderNote,
  interfaceNameBytes,
  keyTypes,
  leaseMs,
  readElements,
  serialSet,
  setFlags,
  type TableId,
  toAttributes,
  toNumber,
} from "./nft-table.ts"
import { addFlags, type Attributes, commitBatch, nftType } from "./nftables.ts"
import type { SyscallResult } from "./outcome.ts"
import { ElementChanges } from "./pass-elements.ts"
import { buildPassRules, families, hopMaps } from "./pass-rules.ts"

const answerTimeoutMs = 60_000
/** How long a flooded address passes no further flows. */
const floodMs = 1_000
/** How long a flow that another node has taken may be idle and still pass during a flood, and how many may. */
const flows = { timeoutMs: 120_000, size: 65_535 }
/** Between conntrack (-200) and mangle (-150). */
const priority = -160
const counterType = 1

/** Returns access to the nftables table `installation`, or with an interface to `installation.interfaceName`. */
export function createPassTableApi(
  installation: string,
  family: TableId["family"],
  interfaceName?: string,
): PassTableApi {
  // nft cannot read other characters in a name.
  const suffix = interfaceName === undefined ? "" : `.${interfaceName.replaceAll(/[^\w.-]/g, "/")}`
  const id = { name: installation + suffix, family }
  const title = describeTable(id)
  const written = new Map<string, PassEntry>()
  let writtenLink: PassLink | undefined
  let serial: Uint8Array | undefined

  function write(first: readonly Uint8Array[], link: PassLink, entries: ReadonlyMap<string, PassEntry | undefined>) {
    const changes = new ElementChanges(id)
    changes.compareLinks(writtenLink, link)
    for (const [address, entry] of entries) {
      changes.compareEntries(address, written.get(address), entry)
      setOrDelete(written, address, entry)
    }
    if (serial !== undefined) changes.deleted.push("serial", { 1: { 1: serial } })
    writtenLink = link
    serial = randomBytes(4)
    const name = Buffer.concat([Buffer.from(link.interfaceName)], interfaceNameBytes)
    changes.added.push("serial", { 1: { 1: serial } })
    changes.added.push("lease", { 1: { 1: name } })
    return commitBatch([...first, ...changes.deleted.finish(), ...changes.added.finish()], `cannot write ${title}`)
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

/** Returns the attributes of each set, by the set's name. */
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
    serial: serialSet,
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
  const checked = checkSerial(id, serial)
  if (!checked.ok) return checked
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
