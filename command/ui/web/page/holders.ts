import { splitService } from "../../model/parts.ts"
import type { ServiceModel, ViewModel } from "../../model/view-model.ts"
import { formatCount } from "./format.ts"

/** Says which nodes had a Service's addresses, such as "192.0.2.1 on node-3". */
export function describeHolders(service: ServiceModel, { nodes }: ViewModel): string {
  const isUnknown = (node: string) => nodes.some(({ name, speaker }) => name === node && speaker === "no-records")
  return splitService(service)
    .map(({ addresses, layer2, bgp, problem }) => {
      const senders = bgp.map((node) => (isUnknown(node) ? `${node} (last known)` : node))
      const ways = [
        ...layer2.map((node) => (isUnknown(node) ? `last known on ${node}` : `on ${node}`)),
        ...(bgp.length > 0
          ? [`by BGP from ${bgp.length > 3 ? formatCount(bgp.length, "node") : senders.join(", ")}`]
          : []),
      ]
      return `${addresses.join(", ")} ${ways.join(", and ") || (problem ?? "on an unknown node, if any")}`.trim()
    })
    .join("; ")
}
