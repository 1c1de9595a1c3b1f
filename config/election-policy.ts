import { apiGroup } from "../common/api-group.ts"
import type { AddError } from "./validation-error.ts"
import { quoteGoString } from "./go-text.ts"

/** The L2Advertisement annotation that lists election policies, separated by commas. */
const electionPolicyAnnotation = `${apiGroup}/election-policy`

/**
 * An optional rule that changes which node announces a layer 2 address.
 * By default, a hash chooses the node, as in MetalLB.
 */
export type ElectionPolicy =
  /** Addresses are distributed evenly over the nodes. */
  | "spread"
  /** Only nodes with an interface in the address's subnet can announce the address. */
  | "subnet-aware"
const electionPolicies: readonly ElectionPolicy[] = ["spread", "subnet-aware"]

/** Parses the annotation `election-policy` into a sorted list of distinct policies. Undefined if it is absent or invalid. */
export function parseElectionPolicy(
  annotations: Readonly<Record<string, string>>,
  addError: AddError,
): readonly ElectionPolicy[] | undefined {
  const text = annotations[electionPolicyAnnotation]
  if (text === undefined) return undefined
  const named = text.split(",").map((part) => part.trim())
  const policies = electionPolicies.filter((policy) => named.includes(policy))
  if (named.every((name) => electionPolicies.some((policy) => policy === name))) return policies
  const rule = `must be one or more of ${electionPolicies.join(", ")}, separated by commas`
  addError("metadata.annotations", `invalid ${electionPolicyAnnotation} ${quoteGoString(text)}: ${rule}`)
  return undefined
}
