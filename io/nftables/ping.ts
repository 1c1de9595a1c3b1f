/** The rules that make a Service address answer ping. They give the request an address of this node, and the kernel replies. */
import { hash } from "node:crypto"
import type { PingHead, SourceRange, Sources } from "../../common/nat-tables.ts"
import * as nft from "./expressions.ts"
import { type Chain, dnatPriority, type SharedChain, type TableLayout, types } from "./layout.ts"

const { load, isIn, decide } = nft
/** For all addresses of a family together. It is the kernel's default for its other ICMP messages (`icmp_msgs_per_sec`). */
const maxPerSecond = 1_000
const answer = decide("goto", "answer")

export const describePing = (family: nft.Family): TableLayout<PingHead, Sources> => ({
  lease: { key: types.protocol, list: () => [nft.families[family].icmp] },
  sets: {
    addresses: { key: [types[family]] },
    // The kernel walks a map of verdicts whenever it gains an element, so the addresses that answer everybody are not in it.
    limited: { key: [types[family]], value: "chain" },
    interfaces: { key: [types.interface] },
  },
  buildChains: ({ fallback }) => buildChains(family, fallback),
  listHead: ({ interfaces }) => interfaces.map((name) => ["interfaces", [name]]),
  *listEntry(ip, sources) {
    yield ["addresses", [ip]]
    if (sources !== "all") yield ["limited", [ip], buildSources(family, sources)]
  },
})

function buildChains(family: nft.Family, fallback: string | undefined): readonly Chain[] {
  const { icmp, echo } = nft.families[family]
  const { destination, protocol, originalDestination } = nft.getFields(family)
  const isRequest = [nft.hasProtocol(icmp), load(nft.header("transport", 0, 1)), nft.compare("==", Uint8Array.of(echo))]
  const loadTarget = [...isRequest, load(protocol), isIn("lease"), load(destination)]
  const isOurs = [nft.hasStatus("any", "dnat"), load(originalDestination), isIn("addresses")]
  return [
    ...(["prerouting", "output"] as const).flatMap((hook): readonly Chain[] => [
      {
        name: `nat-${hook}`,
        // It runs after the host's own DNAT, so that it takes no ping that another host would answer.
        base: { type: "nat", hook, priority: dnatPriority + 20 },
        rules: [
          [...loadTarget, nft.dispatch("limited")],
          [...loadTarget, isIn("addresses"), answer],
        ],
      },
      {
        name: `filter-${hook}`,
        // Only the first request of a ping meets a nat chain.
        base: { type: "filter", hook, priority: dnatPriority + 21 },
        rules: [[...isRequest, ...isOurs, decide("goto", "guard")]],
      },
    ]),
    {
      name: "guard",
      rules: [
        [load(protocol), nft.isNotIn("lease"), decide("drop")],
        [nft.exceedsPacketRate(maxPerSecond), decide("drop")],
      ],
    },
    {
      name: "answer",
      rules: [
        // In a VRF, only the interface's own address is local. Without one, a redirect would drop the packet.
        [load(nft.meta("iifname")), isIn("interfaces"), nft.redirect],
        ...(fallback === undefined ? [] : [[nft.translateTo(family, fallback)]]),
      ],
    },
  ]
}

const buildSources = (family: nft.Family, ranges: readonly SourceRange[]): SharedChain => ({
  name: `sources-${hash("sha256", JSON.stringify(ranges)).slice(0, 20)}`,
  buildRules: () => ranges.map((range) => [...isFrom(family, range), answer]),
})

function isFrom(family: nft.Family, { address, length }: SourceRange): nft.Rule {
  if (length === 0) return []
  const { source } = nft.getFields(family)
  const getByte = (_: unknown, index: number) => 0xff00 >> Math.max(0, Math.min(8, length - 8 * index))
  const mask = Uint8Array.from({ length: source.bytes }, getByte)
  return [load(source), nft.applyMask(mask), nft.compare("==", nft.toBytes(address))]
}
