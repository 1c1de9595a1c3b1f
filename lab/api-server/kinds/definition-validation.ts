import { type StatusCause, invalidValue, unsupportedValue, requiredField } from "../../../kubernetes/schema/causes.ts"
import { formatValue, isJsonObject } from "../../../kubernetes/schema/json.ts"
import type { KubeObject } from "../object.ts"

/** Returns the validation errors of a CustomResourceDefinition. */
export function validateCrd(object: KubeObject): StatusCause[] {
  const out: StatusCause[] = []
  const { spec } = object
  const names = spec?.["names"]
  const versions = spec?.["versions"]
  if (typeof spec?.["group"] !== "string" || spec["group"] === "") out.push(requiredField("spec.group"))
  if (spec?.["scope"] !== "Namespaced" && spec?.["scope"] !== "Cluster") {
    out.push(unsupportedValue("spec.scope", spec?.["scope"] ?? "", ["Cluster", "Namespaced"]))
  }
  for (const field of ["plural", "kind"]) {
    if (!isJsonObject(names) || typeof names[field] !== "string" || names[field] === "")
      out.push(requiredField(`spec.names.${field}`))
  }
  if (!Array.isArray(versions) || versions.length === 0) out.push(requiredField("spec.versions"))
  else if (!versions.every((version) => isJsonObject(version) && typeof version["name"] === "string")) {
    out.push(requiredField("spec.versions[0].name"))
  } else if (versions.filter((version) => isJsonObject(version) && version["storage"] === true).length !== 1) {
    out.push(invalidValue("spec.versions", "", "must have exactly one version marked as storage version"))
  }
  if (out.length === 0 && isJsonObject(names)) {
    const name = `${formatValue(names["plural"])}.${formatValue(spec?.["group"])}`
    if (object.metadata.name !== name) {
      out.push(invalidValue("metadata.name", object.metadata.name ?? "", 'must be spec.names.plural+"."+spec.group'))
    }
  }
  return out
}
