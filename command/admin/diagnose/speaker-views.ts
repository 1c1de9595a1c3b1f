import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import { memoize } from "../../../common/collections.ts"
import type { ParsedService } from "../../../config/objects.ts"
import { selectorsAllow } from "../../../config/selector.ts"
import type { Pool } from "../../../config/snapshot.ts"
import { mergeInterfaces } from "../../../decisions/announcement/interfaces.ts"
import type { ServiceAnnouncers, DiagnosisInput } from "../../../diagnosis/input.ts"
import { listServiceAddresses } from "../../../diagnosis/text.ts"
import { isUnconfigured } from "../health/configuration.ts"

const listAliveMembers = ({ gossip }: SpeakerStatus): readonly string[] =>
  typeof gossip === "string" ? [] : gossip.speakers

/** Finds the pairs of speakers in which at least one does not list the other as a live gossip member. */
export function findGossipPartitions(statuses: readonly SpeakerStatus[]): DiagnosisInput["gossipPartitions"] {
  const views = statuses
    .filter((status) => typeof status.gossip !== "string" && !isUnconfigured(status))
    .map((status) => ({ node: status.node, alive: new Set(listAliveMembers(status)) }))
  return views.flatMap((a, i) =>
    views.slice(i + 1).flatMap((b) => (a.alive.has(b.node) && b.alive.has(a.node) ? [] : [[a.node, b.node] as const])),
  )
}

/** Returns the speakers that answer for another node's address. */
const listHelpers = memoize((statuses: readonly SpeakerStatus[]) =>
  statuses.filter(({ liveness }) => liveness?.report?.taken.length || liveness?.report?.standingIn?.length),
)

/**
 * Replaces the computed winner of a Service's layer 2 election with the node that the speakers report.
 * The two can differ after a failover.
 */
export function withObservedLeader(
  prediction: ServiceAnnouncers,
  service: ParsedService,
  pool: Pool | undefined,
  statuses: readonly SpeakerStatus[],
  /** The nodes in the Service's ServiceL2Statuses, whose speakers were not asked. */
  written: readonly string[],
): ServiceAnnouncers {
  const [address] = listServiceAddresses({ service })
  const helpers = listHelpers(statuses)
  const standIn = helpers.find(({ liveness }) => liveness?.report?.standingIn?.some((ip) => ip === address))
  if (standIn !== undefined)
    return { ...prediction, layer2: { interfaces: "all", ...prediction.layer2, node: standIn.node }, isStandIn: true }

  const hasTaken = ({ liveness }: SpeakerStatus) => liveness?.report?.taken.some((ip) => ip === address) === true
  function isElected({ node, liveness }: SpeakerStatus): boolean {
    const decision = prediction.verdicts.get(node)?.decision
    if (decision?.kind !== "considered" || decision.layer2.decision.kind !== "announce") return false
    return liveness?.report?.yielded.some((ip) => ip === address) !== true
  }

  const claimants = [...helpers.filter(hasTaken), ...statuses.filter(isElected)]
  // If several nodes announce the address, gossip may be partitioned. Choose the node that sees the most live members.
  const node =
    claimants.toSorted((a, b) => listAliveMembers(b).length - listAliveMembers(a).length)[0]?.node ?? written[0]
  if (node === undefined || prediction.layer2 === undefined || node === prediction.layer2.node) return prediction

  const covering = pool?.l2Advertisements.filter(
    ({ nodes, serviceSelectors }) => nodes.has(node) && selectorsAllow(serviceSelectors, service.labels),
  )
  return {
    ...prediction,
    layer2: { node, interfaces: covering?.length ? mergeInterfaces(covering) : "all" },
  }
}
