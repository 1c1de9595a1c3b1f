import type { ArpNdpProbeOutcome, Observations, ResolutionObservation } from "../../diagnosis/observations.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"

/** Adds the node name to each ARP or NDP reply. `findNode` returns undefined for a MAC outside the cluster. */
export function addNodeNamesToReplies(
  probeResults: Observations["answers"],
  findNode: (mac: string) => string | undefined,
): Observations["answers"] {
  const { answerers } = probeResults
  if (answerers === undefined || "error" in answerers) return probeResults
  const addNodeNames = <Some extends ArpNdpProbeOutcome>(exchange: Some): Some => ({
    ...exchange,
    replies: exchange.replies.map((reply) => {
      const node = findNode(reply.mac)
      return node === undefined ? reply : { ...reply, node }
    }),
  })
  const observation = answerers.observation.map(({ byBroadcast, byUnicast, forNodeAddress, ...rest }) =>
    omitUndefined<ResolutionObservation>({
      ...rest,
      byBroadcast: addNodeNames(byBroadcast),
      byUnicast: byUnicast && addNodeNames(byUnicast),
      forNodeAddress: forNodeAddress && addNodeNames(forNodeAddress),
    }),
  )
  return { ...probeResults, answerers: { observation } }
}
