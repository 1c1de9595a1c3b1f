import type { FileError } from "../../admin/manifests/parse.ts"
import type { Plan } from "../../admin/planning/plan.ts"
import type { PlanText } from "../../admin/planning/text.ts"

/** A plan, with the `revision` of the view model on which it was made, or the reasons why the input cannot be planned. */
export type PlanAnswer =
  (Plan & { readonly text: PlanText; readonly revision: number }) | { readonly errors: readonly FileError[] }
