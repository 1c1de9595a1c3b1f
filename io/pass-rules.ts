/**
 * The rules of connection draining. A node that gets a packet from the middle of a connection that it does not know sends it to
 * the address's first hop. That node takes the packet if it knows the connection, and otherwise returns it for the next hop.
 *
 * The TTL records the position. A client's packet gets 23. It is odd on the first node, and even on a node that it visits.
 * Each step lowers it and no rule raises it, so no contents of the maps can make a loop.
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
const synFlag = 2
const byte = (value: number) => Uint8Array.of(value)

const hasState = (...states: readonly (keyof typeof conntrackStates)[]) => [
  nft.loadConntrackState,
  nft.testBits("any", nft.toHostOrder(states.reduce((mask, state) => mask | conntrackStates[state], 0))),
]
const hasProtocol = (protocol: number) => [nft.loadMeta("l4proto"), nft.compare("==", byte(protocol))]
const lacksTcpFlags = (mask: number) => [
  ...hasProtocol(6),
  nft.loadHeader("transport", 13, 1),
  nft.testBits("none", byte(mask)),
]

/** A rule, as the parts that are evaluated in order. */
type Rule = readonly nft.Expressions[]

/** Returns the rules by chain. `prerouting` runs after conntrack and before kube-proxy's DNAT. */
export function buildPassRules(
  family: keyof typeof families,
  interfaceIndex: number,
  probePort: number,
): Readonly<Record<"prerouting" | "probe" | "pass", readonly Rule[]>> {
  const header = families[family]
  const source = nft.loadHeader("network", header.source, header.bytes)
  const destination = nft.loadHeader("network", header.destination, header.bytes)
  const loadTtl = nft.loadHeader("network", header.ttl, 1)
  const ttl = (operator: Parameters<typeof nft.compare>[0], value: number) => [
    loadTtl,
    nft.compare(operator, byte(value)),
  ]
  const begin = nft.setHeaderByte(header.ttl, firstTtl, header.checksum)
  const send = [nft.duplicate(interfaceIndex), nft.decide("drop")]
  const [accept, pass] = [nft.decide("accept"), nft.decide("goto", "pass")]
  const isProbe = [
    source,
    nft.compare("==", parseAddressBytes(probeAddresses[family].source) ?? new Uint8Array()),
    nft.loadHeader("transport", 0, 2),
    nft.compare("==", Uint8Array.of(probePort >> 8, probePort)),
  ]
  const probedNode = nft.loadHeader("transport", 20, header.bytes)
  const needsLease = [nft.loadMeta("iif"), nft.isNotIn("lease"), accept]
  const isTooBig = [
    ...hasProtocol(header.icmp),
    nft.loadHeader("transport", 0, 1),
    nft.compare("==", byte(header.tooBig)),
  ]
  const sourceMac = [nft.loadMeta("iiftype"), nft.compare("==", Uint8Array.of(1, 0)), nft.loadHeader("link", 6, 6)]
  return {
    prerouting: [
      [...hasState("established", "related"), accept],
      [...isProbe, nft.decide("goto", "probe")],
      [destination, nft.isNotIn("addresses"), accept],
      needsLease,
      [...hasState("new", "invalid"), ...lacksTcpFlags(synFlag), pass],
      [...hasState("invalid"), ...isTooBig, pass],
    ],
    // The speaker sends a probe to its own loopback interface, with the node's address as its data. From there it travels as a client's packet does.
    probe: [
      [nft.loadMeta("iif"), nft.compare("==", nft.toHostOrder(loopbackIndex)), begin, probedNode, ...send],
      needsLease,
      [...ttl("==", firstTtl - 1), pass],
      [
        ...ttl("==", firstTtl - 2),
        probedNode,
        nft.isIn("nodes"),
        probedNode,
        nft.updateSet("answered"),
        nft.decide("drop"),
      ],
    ],
    pass: [
      [...ttl(">", firstTtl), begin],
      ...hopMaps.map((map, index) => [
        ...ttl("==", firstTtl - 2 * index),
        destination,
        nft.lookUp(map),
        ...(index === 0 ? [nft.count("passed")] : []),
        ...send,
      ]),
      [
        ...ttl(">", firstTtl - 2 * maxHops),
        loadTtl,
        nft.testBits("none", byte(1)),
        ...sourceMac,
        nft.lookUp("peers"),
        ...send,
      ],
    ],
  }
}
