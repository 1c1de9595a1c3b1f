import type { ProbeValues, NeighborExchange, Observations } from "../../diagnosis/observations.ts"

/** Adds the node name to each ARP or NDP reply. `nodeOf` returns undefined for a MAC outside the cluster. */
export function addNodeNames(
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
  const answerer = (seen: ProbeValues["answerers"][number]): ProbeValues["answerers"][number] => ({
    ...seen,
    byBroadcast: named(seen.byBroadcast),
    ...(seen.byUnicast && { byUnicast: named(seen.byUnicast) }),
    ...(seen.forNodeAddress && { forNodeAddress: named(seen.forNodeAddress) }),
  })
  return {
    ...answers,
    ...(answerers && "seen" in answerers && { answerers: { seen: answerers.seen.map(answerer) } }),
  }
}
