/** The rules that make a Service address answer ping. They give the request an address of this node, and the kernel replies. */
import type { PingRules } from "../common/nat-tables.ts"
import {
  buildBaseChains,
  dnatPriority,
  hasLease,
  hasProtocol,
  isFrom,
  isTranslated,
  type SetChange,
  type TableLayout,
  toBytes,
  toVerdicts,
} from "./nat-rules.ts"
import { hostOrderNote, interfaceNameBytes, keyTypes } from "./nft-table.ts"
import * as nft from "./nftables.ts"
import { families } from "./pass-rules.ts"

const echoRequests = { ipv4: 8, ipv6: 128 }
/** For all addresses of a family together. It is the kernel's default for its other ICMP messages (`icmp_msgs_per_sec`). */
const maxPerSecond = 1_000

const toElement = (address: string): nft.Attributes => ({ 1: { 1: toBytes(address) } })

export function listPingChanges({ addresses }: PingRules, toggled: readonly string[]): SetChange {
  const { added = [], removed = [] } = Object.groupBy(toggled, (ip) => (addresses.has(ip) ? "added" : "removed"))
  return { name: "addresses", removed: removed.map(toElement), added: added.map(toElement) }
}

export function buildPingTable(
  family: keyof typeof families,
  { addresses, interfaces, fallback }: PingRules,
): TableLayout {
  const { type, bytes, destination, icmp } = families[family]
  const isRequest = [
    ...hasProtocol(icmp),
    nft.loadHeader("transport", 0, 1),
    nft.compare("==", Uint8Array.of(echoRequests[family])),
  ]
  const answer = nft.decide("goto", "answer")
  const drop = nft.decide("drop")

  const limited = addresses
    .entries()
    .flatMap(([address, ranges], index) => (ranges === "all" ? [] : [{ address, ranges, chain: `sources-${index}` }]))
    .toArray()
  const loadTarget = [...isRequest, ...hasLease, nft.loadHeader("network", destination, bytes)]
  const isOurs = [...isTranslated, nft.loadOriginalDestination(family), nft.isIn("addresses")]
  return {
    protocols: [icmp],
    sets: [
      { name: "addresses", type: { 4: type, 5: bytes }, elements: addresses.keys().map(toElement) },
      // The kernel walks a map of verdicts whenever it gains an element, so the addresses that answer everybody are not in it.
      {
        name: "limited",
        type: { 4: type, 5: bytes, ...toVerdicts },
        elements: limited.map(({ address, chain }) => ({ ...toElement(address), 2: nft.toVerdict("goto", chain) })),
      },
      {
        name: "interfaces",
        type: { 4: keyTypes.interfaceName, 5: interfaceNameBytes, 13: hostOrderNote },
        elements: interfaces.map((name) => ({ 1: { 1: Buffer.concat([Buffer.from(name)], interfaceNameBytes) } })),
      },
    ],
    chains: [
      // It runs after the host's own DNAT, so that it takes no ping that another host would answer.
      ...buildBaseChains("nat", dnatPriority + 20, [
        [...loadTarget, nft.dispatch("limited")],
        [...loadTarget, nft.isIn("addresses"), answer],
      ]),
      // Only the first request of a ping meets a nat chain.
      ...buildBaseChains("filter", dnatPriority + 21, [[...isRequest, ...isOurs, nft.decide("goto", "guard")]]),
      {
        name: "guard",
        rules: [
          [nft.loadMeta("l4proto"), nft.isNotIn("lease"), drop],
          [nft.exceedsPacketRate(maxPerSecond), drop],
        ],
      },
      {
        name: "answer",
        rules: [
          // In a VRF, only the interface's own address is local. Without one, a redirect would drop the packet.
          [nft.loadMeta("iifname"), nft.isIn("interfaces"), nft.redirect],
          ...(fallback === undefined ? [] : [[nft.translate(toBytes(fallback))]]),
        ],
      },
      ...limited.map(({ ranges, chain }) => ({
        name: chain,
        rules: ranges.map((range) => [...isFrom(family, range), answer]),
      })),
    ],
  }
}
