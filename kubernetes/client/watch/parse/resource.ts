import { apiGroup } from "../../../../common/api-group.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { ok } from "../../../../common/result.ts"
import type { ParsedResource } from "../../../../config/objects.ts"
import type { ConfigurationKind } from "../../../../config/validation-error.ts"
import { type SchemaViolation, validateSchema } from "../../../../config/resources/check.ts"
import { specSchemas } from "../../../../config/resources/specs.ts"
import { asStringMap, asString } from "../../../../common/json.ts"
import type { ApiObject } from "../../../objects.ts"

/**
 * Extracts the fields that Troupe uses from a custom resource. Validates `spec` against Troupe's schema, because the installed
 * CRD may differ. Never throws.
 */
export function parseResource(
  object: ApiObject,
  kind: ConfigurationKind,
):
  | { readonly ok: true; readonly value: ParsedResource }
  | { readonly ok: false; readonly name: string; readonly error: readonly SchemaViolation[] } {
  const metadata = object.metadata ?? {}
  const name = asString(metadata.name)
  const spec = validateSchema(specSchemas[kind], object.spec ?? {}, "spec")
  if (!spec.ok) return { ...spec, name }
  const own = Object.entries(asStringMap(metadata.annotations)).filter(([key]) => key.startsWith(`${apiGroup}/`))
  const annotations = own.length > 0 ? Object.fromEntries(own) : undefined
  return ok(
    omitUndefined<ParsedResource>({
      name,
      labels: asStringMap(metadata.labels),
      annotations,
      spec: spec.value,
    }),
  )
}
