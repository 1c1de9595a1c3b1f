import type { CauseExplanation } from "./diagnosis.ts"
import type { DiagnosisInput } from "./input.ts"

/**
 * Looks for a resource that Troupe ignores because it is in the wrong namespace.
 * Returns that mistake as the cause of an outage, or undefined if no resource matches `kinds` and `name`.
 */
export function findMisplacedResource(
  input: DiagnosisInput,
  kinds: readonly string[],
  name?: string,
): CauseExplanation | undefined {
  const { misplaced, installNamespace } = input
  const found = misplaced.find((resource) => kinds.includes(resource.kind) && resource.name === (name ?? resource.name))
  return (
    found && {
      cause: "resource-in-wrong-namespace",
      certainty: name === undefined ? "probable" : "certain",
      reason: `${found.kind} ${found.name} is in namespace ${found.namespace}, but ${input.balancer.name} reads only namespace ${installNamespace}`,
      fix: [{ text: `Create the ${found.kind} in namespace ${installNamespace}` }],
    }
  )
}
