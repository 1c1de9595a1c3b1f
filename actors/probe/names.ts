import type { ObservationByProbe, NeighborExchange, Observations } from "../../diagnosis/observations.ts"

/** Adds the node name to each ARP or NDP reply. `nodeOf` returns undefined for a MAC outside the cluster. */
export function addNodeNamesToReplies(
  answers: Observations["answers"],
  nodeOf: (mac: string) => string | undefined,
): Observations["answers"] {
  const { answerers } = answers
  const named = <Some extends NeighborExchange>(exchange: Some): Some => ({
    ...exchange,
    replies: exchange.replies.map((reply) => {
      const node = nodeOf(reply.mac)
      return node === undefined ? reply : { ...reply, node }
    }),
  })
  const answerer = (observation: ObservationByProbe["answerers"][number]): ObservationByProbe["answerers"][number] => ({
    ...observation,
    byBroadcast: named(observation.byBroadcast),
    ...(observation.byUnicast && { byUnicast: named(observation.byUnicast) }),
    ...(observation.forNodeAddress && { forNodeAddress: named(observation.forNodeAddress) }),
  })
  return {
    ...answers,
    ...(answerers && "observation" in answerers && { answerers: { observation: answerers.observation.map(answerer) } }),
  }
}
