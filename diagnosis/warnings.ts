import { findAnnotationWarnings } from "./annotations.ts"
import { listDisruptionWarnings } from "./flapping.ts"
import type { DiagnosisInput } from "./input.ts"
import { listLastResorts } from "./last-resort.ts"
import { explainNoBgp } from "./steps/unannounced/bgp.ts"
import { listServiceAddresses, formatList, pluralize, inflect } from "./text.ts"

/** Lists the problems that do not break the Service at this moment. */
export const collectWarnings = (input: DiagnosisInput): readonly string[] => [
  ...findAnnotationWarnings(input.service),
  ...listDisruptionWarnings(input),
  ...listNodeAddressWarnings(input),
  ...listUnusedBgpWarnings(input),
  ...listSessionWarnings(input),
  ...listLastResorts(input).flatMap(({ text, isFault }) => (isFault ? text : [])),
  ...listClusterWarnings(input),
]

function listClusterWarnings({
  configurationErrors,
  gossipPartitions,
  silentSpeakers,
  speakers,
  controller,
}: DiagnosisInput): readonly string[] {
  const warnings: string[] = []
  const [first, ...others] = configurationErrors
  const more = others.length === 0 ? "" : `, and ${pluralize(others.length, "more error")}`
  if (first !== undefined)
    warnings.push(`the configuration is invalid (${first}${more}). The last valid configuration stays active`)
  if (gossipPartitions.length > 0) warnings.push(describeGossipPartitions(gossipPartitions))
  const silent = [...silentSpeakers.keys()]
  if (silent.length > 0 && silent.length < speakers.length)
    warnings.push(`the ${inflect(silent, "speaker", "speakers")} on ${formatList(silent)} did not respond`)
  if (controller === "does-not-run")
    warnings.push("no controller is running, so no addresses can be assigned or changed")
  return warnings
}

/** Formats the warning about pairs of running speakers that cannot reach each other by gossip. */
export const describeGossipPartitions = (partitions: DiagnosisInput["gossipPartitions"]): string =>
  `running speakers cannot reach each other by gossip (${formatList(partitions.map((pair) => pair.join(" to ")))}). Check TCP and UDP port 7946 and the gossip key`

function listSessionWarnings({ sessions = [] }: DiagnosisInput): readonly string[] {
  const down = sessions.filter(({ state }) => state !== "established")
  // If all BGP sessions are down, the diagnosis reports a failure, so no warning is needed.
  if (down.length === sessions.length) return []
  return [...Map.groupBy(down, ({ peer }) => peer)].map(
    ([peer, all]) =>
      `BGP session to ${peer} is down on ${formatList(all.map(({ node }) => node))} (${all[0]?.lastError ?? "no error was reported"})`,
  )
}

function listNodeAddressWarnings(input: DiagnosisInput): readonly string[] {
  const leader = input.nodes.get(input.announced.layer2?.node ?? "")
  const own = leader?.internalIPs.filter((ip) => listServiceAddresses(input).includes(ip)) ?? []
  return own.map((ip) => `${ip} cannot fail over because it is also the node IP of ${leader?.name}`)
}

function listUnusedBgpWarnings(input: DiagnosisInput): readonly string[] {
  const { layer2, bgp, verdicts } = input.announced
  if (layer2 === undefined || bgp.length > 0 || !input.pool?.bgpAdvertisements.length) return []
  const finding = explainNoBgp(input, [...verdicts.values()])
  const isIntended = finding === undefined || finding.cause === "advertisement-for-other-services"
  return isIntended ? [] : [`the address is not announced by BGP because ${finding.reason}`]
}
