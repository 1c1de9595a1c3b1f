import { apiGroup } from "../../../../common/api-group.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import type { ParsedResource } from "../../../../config/objects.ts"
import type { ConfigurationKind } from "../../../../config/validation-error.ts"
import { keepWellTyped, validateSchema } from "../../../../config/resources/check.ts"
import { storedSchemas } from "../../../../config/resources/specs.ts"
import { asStringMap, asString } from "../../../../common/json.ts"
import type { ApiObject } from "../../../objects.ts"

/**
 * Extracts the fields that Troupe uses from a custom resource. Validates `spec` against Troupe's schema, because the installed
 * CRD may differ, and lists what is wrong in `violations`. Never throws.
 */
export function parseResource(object: ApiObject, kind: ConfigurationKind): ParsedResource {
  const metadata = object.metadata ?? {}
  const spec = validateSchema(storedSchemas[kind], object.spec ?? {}, "spec")
  const own = Object.entries(asStringMap(metadata.annotations)).filter(([key]) => key.startsWith(`${apiGroup}/`))
  return omitUndefined<ParsedResource>({
    name: asString(metadata.name),
    labels: asStringMap(metadata.labels),
    annotations: own.length > 0 ? Object.fromEntries(own) : undefined,
    spec: spec.ok ? spec.value : keepWellTyped(storedSchemas[kind], object.spec),
    violations: spec.ok ? undefined : spec.error,
  })
}
