/**
 * The rules of connection draining. A node that gets a packet from the middle of a connection that it does not know sends it to
 * the address's first hop. That node takes the packet if it knows the connection, and otherwise returns it for the next hop.
 *
 * The TTL records the position. A client's packet gets 23. It is odd on the first node, and even on a node that it visits.
 * Each step lowers it and no rule raises it, so no contents of the maps cause more than two frames for each hop.
 */
import { maxHops, probeAddresses } from "../../common/pass-table.ts"
import { toHostOrder } from "../netfilter.ts"
import * as nft from "./expressions.ts"
import type { SharedChain } from "./layout.ts"

/** The maps from a Service address to its first hop, to its second, and so on. */
export const hopMaps = Array.from({ length: maxHops }, (_, index) => `hop${index + 1}`)

/** After the last hop, a packet has a TTL of 9, which is enough to reach a Pod. */
const firstTtl = 9 + 2 * maxHops
const loopbackIndex = 1
const synFlag = 2
/**
 * More packets that no node takes are a flood. Bytes count, because they fill the links. The burst has room for one small packet
 * from each of thousands of connections, as after the death of a node.
 */
const maxStrays = { bytesPerSecond: 128 * 1024, burstBytes: 384 * 1024 }
const byte = (value: number) => Uint8Array.of(value)

const { hasState, load } = nft
const isTcp = nft.hasProtocol(6)
const lacksSyn = [load(nft.header("transport", 13, 1)), nft.testBits("none", byte(synFlag))]
const sourceMac = [load(nft.meta("iiftype")), nft.compare("==", Uint8Array.of(1, 0)), load(nft.header("link", 6, 6))]

/** Compares a field of the transport header. */
function hasField(offset: number, length: number, value: number): nft.Rule {
  const bytes = Buffer.alloc(length)
  bytes.writeUIntBE(value, 0, length)
  return [load(nft.header("transport", offset, length)), nft.compare("==", bytes)]
}

/**
 * How a packet is sent to another node. The kernel of Talos has only `tee`, which needs a chain for each node. Each map to a
 * node then has a twin that leads to its chain. One more map from nodes to chains would make `nft list` abort.
 */
export type Sender = "dup" | "tee"

export const getTwin = (map: string): string => `${map}-chains`

export const buildGateway = (node: string): SharedChain => ({
  name: `to-${node.replaceAll(":", "-")}`,
  buildRules: () => [[nft.duplicateTo(node), nft.decide("drop")]],
})

/** Returns the rules by chain. `prerouting` runs after conntrack and before kube-proxy's DNAT. */
export function buildPassRules(
  family: nft.Family,
  interfaceIndex: number,
  probePort: number,
  sender: Sender,
): Readonly<Record<"prerouting" | "probe" | "pass" | "back", readonly nft.Rule[]>> {
  const header = nft.families[family]
  const fields = nft.getFields(family)
  const destination = load(fields.destination)
  const flow = load(fields.source, fields.destination, fields.sourcePort, fields.port)

  const loadTtl = load(nft.header("network", header.ttl, 1))
  const ttl = (operator: Parameters<typeof nft.compare>[0], value: number) => [
    loadTtl,
    nft.compare(operator, byte(value)),
  ]
  const begin = nft.setHeaderByte(header.ttl, firstTtl, header.checksum)

  const accept = nft.decide("accept")
  const drop = nft.decide("drop")
  const pass = nft.decide("goto", "pass")
  const back = nft.decide("jump", "back")
  const needsLease = [load(nft.meta("iifname")), nft.isNotIn("lease"), accept]

  const isFromProber = [load(fields.source), nft.compare("==", nft.toBytes(probeAddresses[family].source)), isTcp]
  const isProbe = [...isFromProber, ...hasField(0, 2, probePort)]
  const isTrial = [...isFromProber, ...hasField(8, 4, probePort)]

  const isPodGone = [load(fields.destination, fields.replySource), nft.isNotIn("endpoints")]
  const isTranslated = nft.hasStatus("any", "dnat")
  const hasLostPod = [hasState("established"), isTranslated, destination, nft.isIn("addresses"), ...isPodGone]

  const isFromLoopback = [load(nft.meta("iif")), nft.compare("==", toHostOrder(loopbackIndex))]
  const isOwnProbe = [...isFromLoopback, isTcp, ...hasField(4, 4, interfaceIndex)]
  const isVisitor = [...ttl(">", firstTtl - 2 * maxHops), loadTtl, nft.testBits("none", byte(1))]
  const sendTo = (map: string, key: nft.Rule, counts: nft.Rule = []) => [
    ...key,
    nft.lookUp(map),
    ...counts,
    ...(sender === "dup" ? [nft.duplicate, drop] : [...key, nft.dispatch(getTwin(map))]),
  ]
  const hasServicePort = [load(fields.destination, fields.port), nft.isIn("ports")]

  return {
    prerouting: [
      // A stranger can make conntrack know the probes' ports, so its state does not count for them.
      [...isProbe, nft.decide("goto", "probe")],
      [...isTrial, nft.decide("goto", "probe")],
      [...ttl("<", firstTtl), ...hasLostPod, load(nft.meta("iifname")), nft.isIn("lease"), back],
      // A node that is the client knows the connection too, as a kubelet's does with the API server's address.
      [...ttl("<", firstTtl), load(fields.source), nft.isIn("own"), load(nft.meta("iifname")), nft.isIn("lease"), back],
      [hasState("established", "related"), accept],
      [destination, nft.isNotIn("addresses"), accept],
      needsLease,
      [hasState("new", "invalid"), isTcp, ...lacksSyn, ...hasServicePort, pass],
      [hasState("invalid"), nft.hasProtocol(header.icmp), ...hasField(0, 1, header.tooBig), pass],
    ],
    // The speaker sends a probe to its own loopback interface. From there it travels as a client's packet does.
    probe: [
      [...isOwnProbe, ...hasField(8, 4, probePort), begin, ...sendTo("nodes", [load(fields.sourcePort)])],
      [...isOwnProbe, begin, ...sendTo("nodes", [load(fields.port)])],
      needsLease,
      [...ttl("==", firstTtl - 1), back],
      [...ttl("==", firstTtl - 2), ...sourceMac, nft.isIn("macs"), ...sourceMac, nft.changeSet("update", "answered")],
      [drop],
    ],
    pass: [
      [...ttl(">", firstTtl), begin],
      [back],
      // A flow stays in `flows` unless its packet comes back from the last hop. So a flood spares those that a node has taken.
      [destination, nft.isIn("flooded"), flow, nft.isNotIn("flows"), nft.count("limited"), accept],
      [...ttl("==", firstTtl), flow, nft.changeSet("update", "flows")],
      ...hopMaps.map((map, index) => [
        ...ttl("==", firstTtl - 2 * index),
        ...sendTo(map, [destination], index === 0 ? [nft.count("passed")] : []),
      ]),
      [flow, nft.changeSet("delete", "flows")],
      [
        nft.exceedsRate(maxStrays.bytesPerSecond, maxStrays.burstBytes),
        destination,
        nft.changeSet("update", "flooded"),
      ],
    ],
    // Returns a packet that another node has passed here.
    back: [[...isVisitor, ...sendTo("peers", sourceMac)]],
  }
}
