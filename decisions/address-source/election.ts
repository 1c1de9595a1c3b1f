import type { SourceRequest } from "../../config/address-source/exchange.ts"
import type { ParsedNode } from "../../config/objects.ts"
import { selectorsAllow } from "../../config/selector.ts"
import { computeElectionDigest } from "../announcement/election.ts"

/**
 * Returns the node whose speaker asks for a source's addresses, by the hash of the layer 2 election. It needs no lock, because
 * two speakers that renew the same leases do no harm. Without gossip, `speakers` is `all`, and Kubernetes says which nodes are up.
 */
export function electSourceNode(
  { name: source, nodeSelectors, failedNodes = [] }: SourceRequest,
  nodes: readonly ParsedNode[],
  speakers: readonly string[] | "all",
): string | undefined {
  const running = speakers === "all" ? undefined : new Set(speakers)
  const isUp = ({ name, taints = [] }: ParsedNode) =>
    running?.has(name) ?? !taints.some(({ key }) => key === "node.kubernetes.io/unreachable")
  return nodes
    .filter((node) => isUp(node) && selectorsAllow(nodeSelectors, node.labels))
    .map(({ name }) => ({ name, rank: failedNodes.indexOf(name), digest: computeElectionDigest(name, source) }))
    .sort((a, b) => a.rank - b.rank || (a.digest < b.digest ? -1 : 1))[0]?.name
}
