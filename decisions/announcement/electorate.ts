import type { ExclusionReason } from "./candidates.ts"
import type { Layer2Reason } from "./layer2-reasons.ts"
import { allowsHandover, type IneligibleReason } from "./fitness.ts"

export interface NodeEligibility {
  readonly node: string
  readonly reason: ExclusionReason | undefined
}

/** Selects the nodes that can win a layer 2 election, and lists why the other nodes cannot. */
export function selectCandidates(
  eligibilities: readonly NodeEligibility[],
  nodesWithoutDrainSupport: ReadonlySet<string>,
  electLeaderAmong: (nodes: readonly string[]) => string | undefined,
): { readonly candidates: readonly string[]; readonly reasons: Layer2Reason[] } {
  const eligible = eligibilities.flatMap(({ node, reason }) => (reason === undefined ? [node] : []))
  const listExclusions = (without?: string): Layer2Reason[] =>
    eligibilities.flatMap(({ node, reason }) =>
      reason === undefined || node === without ? [] : [{ rule: "candidate-excluded", node, reason } as const],
    )

  const drained = new Map(
    eligibilities.flatMap(({ node, reason }) => (isIgnoredByMetallb(reason) ? [[node, reason]] : [])),
  )
  const incompatibleNodes = eligible.filter((node) => nodesWithoutDrainSupport.has(node))
  // Find the node that MetalLB's speakers would elect. They do not know which nodes are drained, so include those.
  const first = incompatibleNodes.length === 0 ? undefined : electLeaderAmong([...eligible, ...drained.keys()])
  const drainReason = first === undefined ? undefined : drained.get(first)
  if (first === undefined || drainReason === undefined) return { candidates: eligible, reasons: listExclusions() }

  // Keep the address on the drained node if that node can still answer ARP and NDP and no node would take over.
  // No node would take over if all eligible nodes run speakers that ignore drains, such as MetalLB's.
  // Those speakers still consider the drained node the winner of the election.
  if (incompatibleNodes.length === eligible.length && allowsHandover(drainReason)) {
    return {
      candidates: [first],
      reasons: [...listExclusions(first), { rule: "drain-waits", node: first, for: incompatibleNodes }],
    }
  }

  // Exclude the nodes whose speakers ignore drains, such as MetalLB's.
  // Those speakers still consider the drained node the winner of the election.
  // So if one of their nodes were elected, it would not announce the address.
  const unsupported = incompatibleNodes.map(
    (node): Layer2Reason => ({ rule: "candidate-excluded", node, reason: "drain-unsupported" }),
  )
  return {
    candidates: eligible.filter((node) => !nodesWithoutDrainSupport.has(node)),
    reasons: [...listExclusions(), ...unsupported],
  }
}

/** Returns true if a node is drained or out of service. MetalLB would still elect such a node. */
const isIgnoredByMetallb = (reason: ExclusionReason | undefined): reason is IneligibleReason =>
  // MetalLB does not know these three reasons to exclude a node. It does notice a speaker's shutdown, through gossip.
  reason === "drain-taint" || reason === "drain-command" || reason === "out-of-service"
