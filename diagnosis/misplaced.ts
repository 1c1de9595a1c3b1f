import type { CauseExplanation } from "./diagnosis.ts"
import type { DiagnosisInput } from "./input.ts"

/** Finds a missing resource in another namespace. Without a `name`, any resource of these kinds is a probable match. */
export function findResourceInWrongNamespace(
  { misplaced, installNamespace }: DiagnosisInput,
  kinds: readonly string[],
  name?: string,
): CauseExplanation | undefined {
  const found = misplaced.find((resource) => kinds.includes(resource.kind) && resource.name === (name ?? resource.name))
  return (
    found && {
      cause: "resource-in-wrong-namespace",
      certainty: name === undefined ? "probable" : "certain",
      reason: `${found.kind} ${found.name} is in namespace ${found.namespace}, but Troupe reads only namespace ${installNamespace}`,
      fix: [{ text: `Create the ${found.kind} in namespace ${installNamespace}` }],
    }
  )
}
