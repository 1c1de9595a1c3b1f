/**
 * The rules of connection draining. A node that gets a packet from the middle of a connection that it does not know sends it to
 * the address's first hop. That node takes the packet if it knows the connection, and otherwise returns it for the next hop.
 *
 * The TTL records the position. A client's packet gets 23. It is odd on the first node, and even on a node that it visits.
 * Each step lowers it and no rule raises it, so no contents of the maps can make a loop.
 *
 * Administrators save their firewall with `nft list ruleset`, and load it at the next boot. So nft must be able to read back
 * each rule: a key has the type of its set, and no rule needs an interface to exist.
 */
import { maxHops, probeAddresses } from "../common/pass-table.ts"
import { parseAddressBytes } from "./ip-address.ts"
import * as nft from "./nftables.ts"

/** The offsets in the IP header, the type of an address for `nft list`, and the ICMP message of path MTU discovery. */
export const families = {
  ipv4: { bytes: 4, source: 12, destination: 16, ttl: 8, checksum: 10, type: 7, icmp: 1, tooBig: 3 },
  ipv6: { bytes: 16, source: 8, destination: 24, ttl: 7, checksum: undefined, type: 8, icmp: 58, tooBig: 2 },
} as const

/** The maps from a Service address to its first hop, to its second, and so on. */
export const hopMaps = Array.from({ length: maxHops }, (_, index) => `hop${index + 1}`)

/** After the last hop, a packet has a TTL of 9, which is enough to reach a Pod. */
const firstTtl = 9 + 2 * maxHops
const loopbackIndex = 1
const conntrackStates = { invalid: 1, established: 2, related: 4, new: 8 }
const dnatStatus = 0x20
const synFlag = 2
/**
 * More packets that no node takes are a flood. Bytes count, because they fill the links. The burst has room for one small packet
 * from each of thousands of connections, as after the death of a node.
 */
const maxStrays = { bytesPerSecond: 128 * 1024, burstBytes: 384 * 1024 }
const byte = (value: number) => Uint8Array.of(value)

const hasState = (...states: readonly (keyof typeof conntrackStates)[]) => [
  nft.loadConntrackState,
  nft.testBits("any", nft.toHostOrder(states.reduce((mask, state) => mask | conntrackStates[state], 0))),
]
const hasProtocol = (protocol: number) => [nft.loadMeta("l4proto"), nft.compare("==", byte(protocol))]
const isTcp = hasProtocol(6)
const lacksSyn = [nft.loadHeader("transport", 13, 1), nft.testBits("none", byte(synFlag))]
const sourceMac = [nft.loadMeta("iiftype"), nft.compare("==", Uint8Array.of(1, 0)), nft.loadHeader("link", 6, 6)]

/** Compares a field of the transport header. */
function hasField(offset: number, length: number, value: number): readonly nft.Expressions[] {
  const bytes = Buffer.alloc(length)
  bytes.writeUIntBE(value, 0, length)
  return [nft.loadHeader("transport", offset, length), nft.compare("==", bytes)]
}

/** A rule, as the parts that are evaluated in order. */
type Rule = readonly nft.Expressions[]

/** Returns the rules by chain. `prerouting` runs after conntrack and before kube-proxy's DNAT. */
export function buildPassRules(
  family: keyof typeof families,
  interfaceIndex: number,
  probePort: number,
): Readonly<Record<"prerouting" | "probe" | "pass" | "back", readonly Rule[]>> {
  const header = families[family]
  const second = nft.registerAfter(header.bytes)
  const source = nft.loadHeader("network", header.source, header.bytes)
  const destination = nft.loadHeader("network", header.destination, header.bytes)
  const flow = [
    source,
    nft.loadHeader("network", header.destination, header.bytes, second),
    nft.loadHeader("transport", 0, 2, nft.registerAfter(2 * header.bytes)),
    nft.loadHeader("transport", 2, 2, nft.registerAfter(2 * header.bytes + 4)),
  ]

  const loadTtl = nft.loadHeader("network", header.ttl, 1)
  const ttl = (operator: Parameters<typeof nft.compare>[0], value: number) => [
    loadTtl,
    nft.compare(operator, byte(value)),
  ]
  const begin = nft.setHeaderByte(header.ttl, firstTtl, header.checksum)

  const accept = nft.decide("accept")
  const drop = nft.decide("drop")
  const pass = nft.decide("goto", "pass")
  const back = nft.decide("jump", "back")
  const needsLease = [nft.loadMeta("iifname"), nft.isNotIn("lease"), accept]

  const probeSource = parseAddressBytes(probeAddresses[family].source) ?? new Uint8Array()
  const isFromProber = [source, nft.compare("==", probeSource), ...isTcp]
  const isProbe = [...isFromProber, ...hasField(0, 2, probePort)]
  const isTrial = [...isFromProber, ...hasField(8, 4, probePort)]

  const isTranslated = [nft.loadConntrackStatus, nft.testBits("any", nft.toHostOrder(dnatStatus))]
  const isPodGone = [destination, nft.loadReplySource(family, second), nft.isNotIn("endpoints")]
  const hasLostPod = [...hasState("established"), ...isTranslated, destination, nft.isIn("addresses"), ...isPodGone]

  const isFromLoopback = [nft.loadMeta("iif"), nft.compare("==", nft.toHostOrder(loopbackIndex))]
  const isOwnProbe = [...isFromLoopback, ...isTcp, ...hasField(4, 4, interfaceIndex)]
  const isVisitor = [...ttl(">", firstTtl - 2 * maxHops), loadTtl, nft.testBits("none", byte(1))]
  const sendTo = (map: string) => [nft.lookUp(map), nft.duplicate, drop]
  const hasServicePort = [destination, nft.loadHeader("transport", 2, 2, second), nft.isIn("ports")]

  return {
    prerouting: [
      // A stranger can make conntrack know the probes' ports, so its state does not count for them.
      [...isProbe, nft.decide("goto", "probe")],
      [...isTrial, nft.decide("goto", "probe")],
      [...ttl("<", firstTtl), ...hasLostPod, nft.loadMeta("iifname"), nft.isIn("lease"), back],
      [...hasState("established", "related"), accept],
      [destination, nft.isNotIn("addresses"), accept],
      needsLease,
      [...hasState("new", "invalid"), ...isTcp, ...lacksSyn, ...hasServicePort, pass],
      [...hasState("invalid"), ...hasProtocol(header.icmp), ...hasField(0, 1, header.tooBig), pass],
    ],
    // The speaker sends a probe to its own loopback interface. From there it travels as a client's packet does.
    probe: [
      [...isOwnProbe, ...hasField(8, 4, probePort), begin, nft.loadHeader("transport", 0, 2), ...sendTo("nodes")],
      [...isOwnProbe, begin, nft.loadHeader("transport", 2, 2), ...sendTo("nodes")],
      needsLease,
      [...ttl("==", firstTtl - 1), back],
      [...ttl("==", firstTtl - 2), ...sourceMac, nft.isIn("macs"), ...sourceMac, nft.updateSet("answered")],
      [drop],
    ],
    pass: [
      [...ttl(">", firstTtl), begin],
      [back],
      // A flow stays in `flows` unless its packet comes back from the last hop. So a flood spares those that a node has taken.
      [destination, nft.isIn("flooded"), ...flow, nft.isNotIn("flows"), nft.count("limited"), accept],
      [...ttl("==", firstTtl), ...flow, nft.updateSet("flows")],
      ...hopMaps.map((map, index) => [
        ...ttl("==", firstTtl - 2 * index),
        destination,
        nft.lookUp(map),
        ...(index === 0 ? [nft.count("passed")] : []),
        nft.duplicate,
        drop,
      ]),
      [...flow, nft.deleteFromSet("flows")],
      [nft.exceedsRate(maxStrays.bytesPerSecond, maxStrays.burstBytes), destination, nft.updateSet("flooded")],
    ],
    // Returns a packet that another node has passed here.
    back: [[...isVisitor, ...sourceMac, ...sendTo("peers")]],
  }
}
