import type { ReasonNodeCannotBeLayer2Leader } from "./candidates.ts"
import type { Layer2AnnouncementReason } from "./layer2-reasons.ts"
import { canKeepAnsweringArpNdpDuringHandOver, type ReasonNodeCannotAnnounce } from "./node-eligibility.ts"

/** A node in a layer 2 election. If the node cannot be elected, this includes the reason. */
export interface NodeLayer2ElectionEligibility {
  readonly node: string
  readonly reason: ReasonNodeCannotBeLayer2Leader | undefined
}

/**
 * Selects the nodes that can win a layer 2 election.
 *
 * MetalLB's speakers ignore drains. If a drained node ranks first, they still consider it the leader and do not take over.
 * In that case, only speakers that support drains can win. If there is none, the drained node keeps the address, unless the node
 * is out of service.
 */
export function selectLayer2LeaderCandidates(
  eligibilities: readonly NodeLayer2ElectionEligibility[],
  nodesUnawareOfDrains: ReadonlySet<string>,
  findLeader: (nodes: readonly string[]) => string | undefined,
): { readonly candidates: readonly string[]; readonly reasons: Layer2AnnouncementReason[] } {
  const eligible = eligibilities.flatMap(({ node, reason }) => (reason === undefined ? [node] : []))
  const listExclusions = (without?: string): Layer2AnnouncementReason[] =>
    eligibilities.flatMap(({ node, reason }) =>
      reason === undefined || node === without ? [] : [{ rule: "candidate-excluded", node, reason } as const],
    )
  const drained = new Map(
    eligibilities.flatMap(({ node, reason }) => (isIgnoredByMetallb(reason) ? [[node, reason]] : [])),
  )
  const incompatibleNodes = eligible.filter((node) => nodesUnawareOfDrains.has(node))
  const first =
    incompatibleNodes.length === 0 || drained.size === 0 ? undefined : findLeader([...eligible, ...drained.keys()])
  const drainReason = first === undefined ? undefined : drained.get(first)
  if (first === undefined || drainReason === undefined) return { candidates: eligible, reasons: listExclusions() }
  if (incompatibleNodes.length === eligible.length && canKeepAnsweringArpNdpDuringHandOver(drainReason)) {
    return {
      candidates: [first],
      reasons: [...listExclusions(first), { rule: "drain-waits", node: first, for: incompatibleNodes }],
    }
  }
  const unsupported = incompatibleNodes.map(
    (node): Layer2AnnouncementReason => ({ rule: "candidate-excluded", node, reason: "drain-unsupported" }),
  )
  return {
    candidates: eligible.filter((node) => !nodesUnawareOfDrains.has(node)),
    reasons: [...listExclusions(), ...unsupported],
  }
}

/**
 * Returns true if `reason` excludes a node from Troupe's layer 2 elections but not from MetalLB's.
 * Returns false for `leaving`, because MetalLB notices a speaker's shutdown through gossip.
 */
const isIgnoredByMetallb = (reason: ReasonNodeCannotBeLayer2Leader | undefined): reason is ReasonNodeCannotAnnounce =>
  reason === "drain-taint" || reason === "drain-command" || reason === "out-of-service"
