// Writes the tables of `common/nat-tables.ts`. A change replaces a whole table, unless only elements of its sets change.
import { randomBytes } from "node:crypto"
import type { NatTableApi, NatTables } from "../common/nat-tables.ts"
import { buildAvoidanceTable } from "./avoidance-rules.ts"
import { forgetFlows } from "./forget-flows.ts"
import type { SetChange, TableLayout } from "./nat-rules.ts"
import {
  checkSerial,
  describeTable,
  encode,
  encodeElements,
  encodeRemoval,
  keyTypes,
  leaseMs,
  readElements,
  serialSet,
  setFlags,
  type TableId,
} from "./nft-table.ts"
import { addFlags, type Attributes, commitBatch, nftType } from "./nftables.ts"
import { buildPingTable, listPingChanges } from "./ping-rules.ts"

const hooks = { prerouting: 0, output: 3 }
const leaseSet = { 3: setFlags.timeout, 4: keyTypes.protocol, 5: 1, 11: BigInt(leaseMs) }
const toElement = (key: Uint8Array): Attributes => ({ 1: { 1: key } })

/** Returns access to the tables `installation_avoid` and `installation_ping`. No table of draining can have such a name. */
export function createNatTables(installation: string, family: TableId["family"]): NatTables {
  const avoidance = { name: `${installation}_avoid`, family }
  function readProven() {
    const proven = readElements(avoidance, "proven")
    return proven.ok ? proven.value.map(({ key }) => key) : []
  }
  return {
    avoidance: createTable(avoidance, (ports, isOurs) =>
      buildAvoidanceTable(family, ports, isOurs ? readProven() : []),
    ),
    ping: createTable(
      { name: `${installation}_ping`, family },
      (rules) => buildPingTable(family, rules),
      listPingChanges,
    ),
    forgetFlows: (kind, isStale) => forgetFlows(family, kind, isStale),
  }
}

/** `isOurs` tells whether the kernel still has the table of the last write. */
function createTable<Rules>(
  id: TableId,
  build: (rules: Rules, isOurs: boolean) => TableLayout,
  listChanges?: (rules: Rules, toggled: readonly string[]) => SetChange,
): NatTableApi<Rules> {
  const operation = `cannot write ${describeTable(id)}`
  let serial = new Uint8Array()
  let protocols: readonly number[] = []

  function commit(first: readonly Uint8Array[]) {
    serial = randomBytes(4)
    const lease = protocols.map((protocol) => toElement(Uint8Array.of(protocol)))
    return commitBatch(
      [
        ...first,
        ...encodeElements(id, nftType.newElements, "serial", [toElement(serial)]),
        ...encodeElements(id, nftType.newElements, "lease", lease),
      ],
      operation,
    )
  }

  /** It also renews the lease. It fails unless the kernel has the table of the last write, which alone has this serial. */
  const update = (changes: readonly SetChange[]) =>
    commit([
      encode(id, nftType.deleteElements, { 2: "lease" }),
      ...encodeElements(id, nftType.deleteElements, "serial", [toElement(serial)]),
      ...changes.flatMap(({ name, removed, added }) => [
        ...encodeElements(id, nftType.deleteElements, name, removed),
        ...encodeElements(id, nftType.newElements, name, added),
      ]),
    ])

  function replace(rules: Rules | undefined) {
    if (rules === undefined) {
      serial = new Uint8Array()
      return commitBatch(encodeRemoval(id), operation)
    }
    const layout = build(rules, checkSerial(id, serial).ok)
    protocols = layout.protocols
    return commit(encodeTable(id, layout))
  }

  return {
    write(rules, toggled) {
      const updated = rules && toggled && listChanges && update([listChanges(rules, toggled)])
      return updated?.ok ? updated : replace(rules)
    },
    renew: () => update([]),
    check: () => checkSerial(id, serial),
  }
}

function encodeTable(id: TableId, { sets, chains }: TableLayout): readonly Uint8Array[] {
  const add = (type: number, attributes?: Attributes) => encode(id, type, attributes, addFlags)
  const all = [
    { name: "lease", type: leaseSet, elements: [] },
    { name: "serial", type: serialSet, elements: [] },
    ...sets,
  ]
  return [
    ...encodeRemoval(id),
    add(nftType.newTable),
    ...chains.map(({ name, base }) =>
      add(nftType.newChain, { 3: name, ...(base && { 4: { 1: hooks[base.hook], 2: base.priority }, 7: base.type }) }),
    ),
    ...all.map(({ name, type }, index) => add(nftType.newSet, { 2: name, 10: index, ...type })),
    ...chains.flatMap(({ name, rules }) => rules.map((rule) => add(nftType.newRule, { 2: name, 4: rule.flat() }))),
    // The kernel checks all chains of a map for each rule that uses it, so the elements come last.
    ...sets.flatMap(({ name, elements }) => encodeElements(id, nftType.newElements, name, elements)),
  ]
}
