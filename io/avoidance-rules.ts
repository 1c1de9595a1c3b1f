/**
 * The rules that keep new connections from the Pods of dead nodes.
 *
 * The *drop* runs after kube-proxy, and discards a new connection for which it has chosen such a Pod. The *detour* runs before
 * kube-proxy, and chooses a living Pod. It acts only for a port in the set `proven`: there, this node's kube-proxy was seen to
 * translate a connection and to set the same mark. So it does nothing where another program handles Services, or has another mark.
 */
import { type AvoidedPort, portProtocols } from "../common/nat-tables.ts"
import {
  buildBaseChains,
  type Chain,
  dnatPriority,
  hasLease,
  hasProtocol,
  isFrom,
  isTranslated,
  type Rule,
  type TableLayout,
  toBytes,
  toVerdicts,
} from "./nat-rules.ts"
import { concatenate, keyTypes, setFlags } from "./nft-table.ts"
import * as nft from "./nftables.ts"
import { families } from "./pass-rules.ts"

/** With this mark, kube-proxy masquerades a connection, and lets it through the chain FORWARD. */
const masqueradeMark = 0x4000
const newState = 8
const maxProven = 65_535

const toPort = (port: number) => Uint8Array.of(port >> 8, port)
/** Each part of a concatenation is padded to four bytes. */
const toKey = ({ address, protocol, port }: AvoidedPort) =>
  Buffer.concat([toBytes(address), Uint8Array.of(portProtocols[protocol], 0, 0, 0, ...toPort(port), 0, 0)])

/** `proven` has the keys of that set in the table that this one replaces. */
export function buildAvoidanceTable(
  family: keyof typeof families,
  ports: readonly AvoidedPort[],
  proven: readonly Uint8Array[],
): TableLayout {
  const { type, bytes, destination } = families[family]
  const address = { 4: type, 5: bytes }
  const parts = [address, { 4: keyTypes.protocol, 5: 1 }, { 4: keyTypes.port, 5: 2 }]
  const loadDestination = (register?: number) => nft.loadHeader("network", destination, bytes, register)
  const protocol = nft.loadMeta("l4proto", nft.registerAfter(bytes))
  const portRegister = nft.registerAfter(bytes + 4)
  const port = [loadDestination(), protocol, nft.loadHeader("transport", 2, 2, portRegister)]
  const originalPort = [nft.loadOriginalDestination(family), protocol, nft.loadOriginalPort(portRegister)]

  const isNew = [nft.loadConntrackState, nft.testBits("any", nft.toHostOrder(newState))]
  const isMarked = [nft.loadMeta("mark"), nft.testBits("any", nft.toHostOrder(masqueradeMark))]
  const isDead = [...originalPort, loadDestination(nft.registerAfter(bytes + 8)), nft.isIn("dead")]
  // nft can read the original port back only after a test of the protocol.
  const chosen = Object.values(portProtocols).flatMap((number): readonly Rule[] => [
    [...hasProtocol(number), ...isMarked, ...originalPort, nft.isIn("ports"), ...originalPort, nft.updateSet("proven")],
    [...hasProtocol(number), ...isDead, nft.decide("drop")],
  ])

  const detoured = ports.filter(({ detour }) => detour !== undefined)
  const keys = new Set(detoured.map((one) => toKey(one).toString("hex")))
  const toElement = (key: Uint8Array) => ({ 1: { 1: key } })
  return {
    protocols: Object.values(portProtocols),
    sets: [
      {
        name: "dead",
        type: concatenate(...parts, address),
        elements: ports.flatMap((one) => one.dead.map((pod) => toElement(Buffer.concat([toKey(one), toBytes(pod)])))),
      },
      { name: "ports", type: concatenate(...parts), elements: detoured.map((one) => toElement(toKey(one))) },
      {
        name: "proven",
        type: { ...concatenate(...parts), 3: setFlags.dynamic, 9: { 1: maxProven } },
        elements: proven.filter((key) => keys.has(Buffer.from(key).toString("hex"))).map(toElement),
      },
      {
        name: "detours",
        type: { ...concatenate(...parts), ...toVerdicts },
        elements: detoured.map((one, index) => ({
          ...toElement(toKey(one)),
          2: nft.toVerdict("goto", `port-${index}`),
        })),
      },
    ],
    chains: [
      ...buildBaseChains("nat", dnatPriority - 1, [
        [...hasLease, ...port, nft.isIn("proven"), ...port, nft.dispatch("detours")],
      ]),
      ...buildBaseChains("filter", dnatPriority + 1, [
        [...isNew, ...isTranslated, ...hasLease, nft.decide("goto", "chosen")],
      ]),
      { name: "chosen", rules: chosen },
      ...detoured.flatMap((one, index) => buildDetour(family, one, index)),
    ],
  }
}

function buildDetour(
  family: keyof typeof families,
  { protocol, detour }: AvoidedPort,
  index: number,
): readonly Chain[] {
  const { sources = [], pods = [] } = detour ?? {}
  const rules = pods.map(({ address, port }, at) => [
    ...hasProtocol(portProtocols[protocol]),
    ...(at < pods.length - 1 ? [nft.isOneIn(pods.length - at)] : []),
    nft.addMark(masqueradeMark),
    nft.translate(toBytes(address), toPort(port)),
  ])
  if (sources === "all") return [{ name: `port-${index}`, rules }]
  // kube-proxy gets all other clients.
  const admit = sources.map((range) => [...isFrom(family, range), nft.decide("goto", `pods-${index}`)])
  return [
    { name: `port-${index}`, rules: admit },
    { name: `pods-${index}`, rules },
  ]
}
