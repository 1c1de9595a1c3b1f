import type { Dropped } from "./candidates.ts"
import type { Layer2Reason } from "./layer2-reasons.ts"
import { isHandedOver, type NodeFault } from "./node-eligibility.ts"

export interface Judged {
  readonly node: string
  readonly why: Dropped | undefined
}

/**
 * The nodes among which the election is held. MetalLB's speakers ignore drains: if a drained node would win, they wait for
 * it and announce nothing. So elect the best candidate that understands drains; if there is none, the drained node keeps
 * the address.
 */
export function electorate(
  judged: readonly Judged[],
  unaware: ReadonlySet<string>,
  firstOf: (nodes: readonly string[]) => string | undefined,
): { readonly candidates: readonly string[]; readonly because: Layer2Reason[] } {
  const fit = judged.flatMap(({ node, why }) => (why === undefined ? [node] : []))
  const dropped = (without?: string): Layer2Reason[] =>
    judged.flatMap(({ node, why }) =>
      why === undefined || node === without ? [] : [{ rule: "node-dropped", node, why } as const],
    )
  const drained = new Map(judged.flatMap(({ node, why }) => (isUnknownToSome(why) ? [[node, why]] : [])))
  const lost = fit.filter((node) => unaware.has(node))
  const first = lost.length === 0 || drained.size === 0 ? undefined : firstOf([...fit, ...drained.keys()])
  const fault = first === undefined ? undefined : drained.get(first)
  if (first === undefined || fault === undefined) return { candidates: fit, because: dropped() }
  if (lost.length === fit.length && isHandedOver(fault)) {
    return { candidates: [first], because: [...dropped(first), { rule: "drain-waits", node: first, for: lost }] }
  }
  const passed = lost.map((node): Layer2Reason => ({ rule: "node-dropped", node, why: "unaware-of-drain" }))
  return { candidates: fit.filter((node) => !unaware.has(node)), because: [...dropped(), ...passed] }
}

/** Faults that MetalLB's speakers do not see. A node that leaves is not among them: it leaves the ring for everybody. */
const isUnknownToSome = (why: Dropped | undefined): why is NodeFault =>
  why === "drain-taint" || why === "drain-command" || why === "out-of-service"
