import { annotationWarnings } from "./annotations.ts"
import { disruptionWarnings } from "./flapping.ts"
import type { Known } from "./known.ts"
import { bgpNobody } from "./steps/nobody/bgp.ts"
import { addressesOf, list, plural, verb } from "./words.ts"

/** Lists the problems that do not break the Service at this moment. */
export const warningsFor = (known: Known): readonly string[] => [
  ...annotationWarnings(known.service),
  ...disruptionWarnings(known),
  ...nodeAddressWarnings(known),
  ...unusedBgpWarnings(known),
  ...sessionWarnings(known),
  ...clusterWarnings(known),
]

function clusterWarnings({
  configurationFaults,
  gossipCuts,
  silentSpeakers,
  speakers,
  controller,
}: Known): readonly string[] {
  const warnings: string[] = []
  const [first, ...others] = configurationFaults
  const more = others.length === 0 ? "" : `, and ${plural(others.length, "more error")}`
  if (first !== undefined)
    warnings.push(`the configuration is invalid (${first}${more}). The last valid configuration stays active`)
  if (gossipCuts.length > 0) warnings.push(describeGossipCuts(gossipCuts))
  const silent = [...silentSpeakers.keys()]
  if (silent.length > 0 && silent.length < speakers.length)
    warnings.push(`the ${verb(silent, "speaker", "speakers")} on ${list(silent)} did not respond`)
  if (controller === "does-not-run") warnings.push("no controller is running, so addresses are not assigned or changed")
  return warnings
}

export const describeGossipCuts = (cuts: Known["gossipCuts"]): string =>
  `gossip is cut between running speakers (${list(cuts.map((pair) => pair.join(" to ")))}). Check TCP and UDP port 7946 and the gossip key`

function sessionWarnings({ sessions = [] }: Known): readonly string[] {
  const down = sessions.filter(({ state }) => state !== "established")
  // Without any session, a check has failed.
  if (down.length === sessions.length) return []
  return [...Map.groupBy(down, ({ peer }) => peer)].map(
    ([peer, all]) =>
      `BGP session to ${peer} is down on ${list(all.map(({ node }) => node))} (${all[0]?.lastError ?? "no error yet"})`,
  )
}

function nodeAddressWarnings(known: Known): readonly string[] {
  const leader = known.nodes.get(known.announced.layer2?.node ?? "")
  const own = leader?.internalIPs.filter((ip) => addressesOf(known).includes(ip)) ?? []
  return own.map((ip) => `the address ${ip} belongs to the node ${leader?.name}, so it cannot fail over`)
}

function unusedBgpWarnings(known: Known): readonly string[] {
  const { layer2, bgp, verdicts } = known.announced
  if (layer2 === undefined || bgp.length > 0 || !known.pool?.bgpAdvertisements.length) return []
  const finding = bgpNobody(known, [...verdicts.values()])
  const isIntended = finding === undefined || finding.cause === "advertisement-for-other-services"
  return isIntended ? [] : [`the address is not announced by BGP because ${finding.because}`]
}
