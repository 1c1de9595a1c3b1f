/** The rules that make a Service address answer ping. They give the request an address of this node, and the kernel replies. */
import { isDeepStrictEqual } from "node:util"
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
const toAdmission = (address: string, chain: string): nft.Attributes => ({
  1: { 1: toBytes(address) },
  2: nft.toVerdict("goto", chain),
})

/** Returns undefined if chains change too. An address that admits only some clients has its own. */
export function listPingChanges(before: PingRules, after: PingRules): readonly SetChange[] | undefined {
  if (before.fallback !== after.fallback || !isDeepStrictEqual(before.interfaces, after.interfaces)) return undefined
  const [removed, added] = [listMissing(before, after), listMissing(after, before)]
  if (removed === undefined || added === undefined) return undefined
  return [
    { name: "addresses", removed: removed.values().map(toElement), added: added.values().map(toElement) },
    {
      name: "admitted",
      removed: removed.values().map(toElement),
      added: added.values().map((address) => toAdmission(address, "answer")),
    },
  ]
}

/** Lists the addresses that `other` lacks or treats differently. Undefined if one of them has source ranges. */
function listMissing({ addresses }: PingRules, other: PingRules): readonly string[] | undefined {
  const missing: string[] = []
  for (const [address, sources] of addresses) {
    if (isDeepStrictEqual(sources, other.addresses.get(address))) continue
    if (sources !== "all") return undefined
    missing.push(address)
  }
  return missing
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

  const entries = [...addresses].map(([address, sources], index) => ({
    address,
    sources,
    chain: sources === "all" ? "answer" : `sources-${index}`,
  }))
  const isOurs = [...isTranslated, nft.loadOriginalDestination(family), nft.isIn("addresses")]
  return {
    protocols: [icmp],
    sets: [
      { name: "addresses", type: { 4: type, 5: bytes }, elements: addresses.keys().map(toElement) },
      {
        name: "admitted",
        type: { 4: type, 5: bytes, ...toVerdicts },
        elements: entries.values().map(({ address, chain }) => toAdmission(address, chain)),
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
        [...isRequest, ...hasLease, nft.loadHeader("network", destination, bytes), nft.dispatch("admitted")],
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
      ...entries.flatMap(({ sources, chain }) =>
        sources === "all" ? [] : { name: chain, rules: sources.map((range) => [...isFrom(family, range), answer]) },
      ),
    ],
  }
}
