import { shell } from "../common/plain-text.ts"
import type { DiagnosisInput } from "./input.ts"

/** Returns the command that edits this pool, or all pools. An AddressSource would revert an edit of its pool. */
export function formatPoolEdit(
  { installNamespace, pools }: Pick<DiagnosisInput, "installNamespace" | "pools">,
  name?: string,
): string {
  const edit = (...object: readonly string[]) => shell`kubectl -n ${installNamespace} edit ${object}`
  const meant = pools.filter((pool) => name === undefined || pool.name === name)
  if (meant.length > 0 && meant.every(({ hasSource }) => hasSource))
    return `${edit("addresssource", ...meant.map((pool) => pool.name))}  # spec.pool`
  return name === undefined ? edit("ipaddresspools") : edit("ipaddresspool", name)
}
