// The table with which a node passes packets of unknown connections to other nodes. `common/pass-table.ts` explains it and its
// terms, and `pass-rules.ts` has its rules.
import {
  getProbePort,
  type PassEntry,
  type PassLink,
  type PassReadings,
  type PassTableApi,
} from "../../common/pass-table.ts"
import { ok } from "../../common/result.ts"
import { scanConnections } from "../conntrack.ts"
import { formatAddress } from "../ip-address.ts"
import type { SyscallResult } from "../outcome.ts"
import type { Family } from "./expressions.ts"
import { type Element, type SetLayout, type TableLayout, types } from "./layout.ts"
import { buildGateway, buildPassRules, getTwin, hopMaps, type Sender } from "./pass-rules.ts"
import { Table } from "./table.ts"

const answerTimeoutMs = 60_000
/** How long a flooded address passes no further flows. */
const floodMs = 1_000
/** How long a flow that another node has taken may be idle and still pass during a flood. */
const flowTimeoutMs = 120_000
const size = 65_535
/** Between conntrack (-200) and mangle (-150). */
const base = { type: "filter", hook: "prerouting", priority: -160 } as const

type PassTable = Table<PassLink, PassEntry>

/** Returns access to the nftables table `installation`, or with an interface to `installation.interfaceName`. */
export function createPassTableApi(installation: string, family: Family, interfaceName?: string): PassTableApi {
  // nft cannot read other characters in a name.
  const suffix = interfaceName === undefined ? "" : `.${interfaceName.replaceAll(/[^\w.-]/g, "/")}`
  const open = (sender: Sender) => {
    const layout = describeTable(family, getProbePort(installation), sender)
    return new Table({ name: installation + suffix, family }, sender === "tee" ? addTwins(layout) : layout)
  }
  let table = open("dup")
  return {
    create(link, entries) {
      table = open("dup")
      const created = table.create(link, entries)
      // That is how the kernel refuses an expression that it lacks.
      if (created.ok || !["ENOENT", "ENOTSUP"].includes(created.error.code)) return created
      table = open("tee")
      return table.create(link, entries)
    },
    update: (link, changes) => table.update(link, changes),
    remove: () => table.remove(),
    read: () => readState(table),
    readHops: () => readHops(table),
    scanConnections: (visit) => scanConnections(family, visit),
  }
}

function describeTable(family: Family, probePort: number, sender: Sender): TableLayout<PassLink, PassEntry> {
  const { [family]: address, port, mac } = types
  return {
    lease: { key: types.interface, list: ({ interfaceName }) => [interfaceName] },
    counters: ["passed", "limited"],
    sets: {
      addresses: { key: [address] },
      ports: { key: [address, port] },
      endpoints: { key: [address, address] },
      nodes: { key: [port], value: [address] },
      own: { key: [address] },
      macs: { key: [mac] },
      peers: { key: [mac], value: [address] },
      ...Object.fromEntries(hopMaps.map((map) => [map, { key: [address], value: [address] }])),
      answered: { key: [mac], timeoutMs: answerTimeoutMs, size },
      flows: { key: [address, address, port, port], timeoutMs: flowTimeoutMs, size },
      flooded: { key: [address], timeoutMs: floodMs, size },
    },
    buildChains: ({ interfaceIndex }) =>
      Object.entries(buildPassRules(family, interfaceIndex, probePort, sender)).map(([name, rules]) => ({
        name,
        rules,
        ...(name === base.hook && { base }),
      })),
    *listHead({ nodes, peers, own }) {
      for (const one of new Set(own)) yield ["own", [one]]
      for (const [index, node] of nodes.entries()) yield ["nodes", [index + 1], [node]]
      for (const [one, node] of peers) yield* [["macs", [one]] as const, ["peers", [one], [node]] as const]
    },
    *listEntry(ip, { hops, ports, endpoints }) {
      yield ["addresses", [ip]]
      for (const one of new Set(ports)) yield ["ports", [ip, one]]
      for (const pod of new Set(endpoints)) yield ["endpoints", [ip, pod]]
      for (const [index, map] of hopMaps.entries()) if (hops[index] !== undefined) yield [map, [ip], [hops[index]]]
    },
  }
}

/** The value of each map is a node's address. */
function addTwins(layout: TableLayout<PassLink, PassEntry>): TableLayout<PassLink, PassEntry> {
  const sets: Record<string, SetLayout> = { ...layout.sets }
  for (const [name, { key, value }] of Object.entries(sets)) if (value) sets[getTwin(name)] = { key, value: "chain" }
  function* double(elements: Iterable<Element> = []): Iterable<Element> {
    for (const element of elements) {
      const [set, key, value] = element
      yield element
      if (Array.isArray(value)) yield [getTwin(set), key, buildGateway(value.join())]
    }
  }
  return {
    ...layout,
    sets,
    listHead: (link) => double(layout.listHead?.(link)),
    listEntry: (ip, entry) => double(layout.listEntry(ip, entry)),
  }
}

function readHops(table: PassTable): ReturnType<PassTableApi["readHops"]> {
  const lease = table.readElements("lease")
  if (!lease.ok) return lease
  const hops = new Map<string, readonly string[]>()
  for (const map of lease.value.length > 0 ? hopMaps : []) {
    const elements = table.readElements(map)
    if (!elements.ok) return elements
    for (const { key, value = key } of elements.value) {
      const address = formatAddress(key)
      hops.set(address, [...(hops.get(address) ?? []), formatAddress(value)])
    }
  }
  return ok(hops)
}

const formatMac = (mac: Uint8Array) => Array.from(mac, (byte) => byte.toString(16).padStart(2, "0")).join(":")

function readState(table: PassTable): SyscallResult<PassReadings> {
  const checked = table.check()
  if (!checked.ok) return checked
  const passed = table.readCounter("passed")
  if (!passed.ok) return passed
  const limited = table.readCounter("limited")
  if (!limited.ok) return limited
  const answered = table.readElements("answered")
  if (!answered.ok) return answered
  return ok({
    answeredAgoMs: new Map(answered.value.map(({ key, expiresMs }) => [formatMac(key), answerTimeoutMs - expiresMs])),
    packets: { passed: passed.value, limited: limited.value },
  })
}
