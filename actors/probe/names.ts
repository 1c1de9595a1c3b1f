import type {
  ArpNdpProbeOutcome,
  NodeDiagnosticProbeResults,
  ArpNdpResolutionTestResult,
} from "../../diagnosis/observations.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"

/** Adds the node name to each ARP or NDP reply. `findNode` returns undefined for a MAC outside the cluster. */
export function addNodeNamesToArpNdpReplies(
  probeResults: NodeDiagnosticProbeResults["answers"],
  findNode: (mac: string) => string | undefined,
): NodeDiagnosticProbeResults["answers"] {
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
    omitUndefined<ArpNdpResolutionTestResult>({
      ...rest,
      byBroadcast: addNodeNames(byBroadcast),
      byUnicast: byUnicast && addNodeNames(byUnicast),
      forNodeAddress: forNodeAddress && addNodeNames(forNodeAddress),
    }),
  )
  return { ...probeResults, answerers: { observation } }
}
