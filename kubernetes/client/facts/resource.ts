import { apiGroup } from "../../../common/api-group.ts"
import type { ResourceFacts } from "../../../config/facts.ts"
import type { ConfigurationKind } from "../../../config/validation-error.ts"
import { type SchemaProblem, validateSchema } from "../../../config/resources/check.ts"
import { specs } from "../../../config/resources/specs.ts"
import { type JsonObject, objectAt, textMap, textOf } from "../json.ts"

/**
 * Converts a custom resource to facts. Validates `spec` against our schema, because the installed CRD may differ. Never
 * throws.
 */
export function resourceFacts(
  object: JsonObject,
  kind: ConfigurationKind,
):
  | { readonly ok: true; readonly value: ResourceFacts }
  | { readonly ok: false; readonly name: string; readonly error: readonly SchemaProblem[] } {
  const metadata = objectAt(object, "metadata")
  const name = textOf(metadata["name"])
  const spec = validateSchema(specs[kind], object["spec"] ?? {}, "spec")
  if (!spec.ok) return { ...spec, name }
  const own = Object.entries(textMap(metadata["annotations"])).filter(([key]) => key.startsWith(`${apiGroup}/`))
  const annotations = own.length === 0 ? {} : { annotations: Object.fromEntries(own) }
  return { ok: true, value: { name, labels: textMap(metadata["labels"]), ...annotations, spec: spec.value } }
}
