import type { ExclusionReason } from "./candidates.ts"
import type { Layer2Reason } from "./layer2-reasons.ts"
import { allowsHandOver, type IneligibleReason } from "./node-eligibility.ts"

/** A node, with the reason if it is not a candidate. */
export interface NodeEligibility {
  readonly node: string
  readonly reason: ExclusionReason | undefined
}

/**
 * Selects the candidates of an election. MetalLB's speakers ignore drains: if a drained node ranks first, they announce
 * nothing. Then only speakers that support drains are candidates. If there is none, the drained node keeps the address.
 */
export function selectCandidates(
  checked: readonly NodeEligibility[],
  withoutDrainSupport: ReadonlySet<string>,
  findLeader: (nodes: readonly string[]) => string | undefined,
): { readonly candidates: readonly string[]; readonly reasons: Layer2Reason[] } {
  const eligible = checked.flatMap(({ node, reason }) => (reason === undefined ? [node] : []))
  const listExclusions = (without?: string): Layer2Reason[] =>
    checked.flatMap(({ node, reason }) =>
      reason === undefined || node === without ? [] : [{ rule: "candidate-excluded", node, reason } as const],
    )
  const drained = new Map(checked.flatMap(({ node, reason }) => (isIgnoredByMetallb(reason) ? [[node, reason]] : [])))
  const incompatibleNodes = eligible.filter((node) => withoutDrainSupport.has(node))
  const first =
    incompatibleNodes.length === 0 || drained.size === 0 ? undefined : findLeader([...eligible, ...drained.keys()])
  const drainReason = first === undefined ? undefined : drained.get(first)
  if (first === undefined || drainReason === undefined) return { candidates: eligible, reasons: listExclusions() }
  if (incompatibleNodes.length === eligible.length && allowsHandOver(drainReason)) {
    return {
      candidates: [first],
      reasons: [...listExclusions(first), { rule: "drain-waits", node: first, for: incompatibleNodes }],
    }
  }
  const unsupported = incompatibleNodes.map(
    (node): Layer2Reason => ({ rule: "candidate-excluded", node, reason: "drain-unsupported" }),
  )
  return {
    candidates: eligible.filter((node) => !withoutDrainSupport.has(node)),
    reasons: [...listExclusions(), ...unsupported],
  }
}

/** Returns true for exclusions that MetalLB's speakers ignore. They do notice a shutdown, through gossip. */
const isIgnoredByMetallb = (reason: ExclusionReason | undefined): reason is IneligibleReason =>
  reason === "drain-taint" || reason === "drain-command" || reason === "out-of-service"
