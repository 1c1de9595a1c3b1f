import { type ApiErrorStatusCause, formatJsonValue, isMutableJsonObject, type KubeObject } from "../object.ts"
import { invalidValueFieldError, unsupportedValueFieldError, requiredFieldError } from "../status.ts"

/** Returns the validation errors of a CustomResourceDefinition. */
export function validateCrd(object: KubeObject): ApiErrorStatusCause[] {
  const out: ApiErrorStatusCause[] = []
  const { spec } = object
  const names = spec?.["names"]
  const versions = spec?.["versions"]
  if (typeof spec?.["group"] !== "string" || spec["group"] === "") out.push(requiredFieldError("spec.group"))
  if (spec?.["scope"] !== "Namespaced" && spec?.["scope"] !== "Cluster") {
    out.push(unsupportedValueFieldError("spec.scope", spec?.["scope"] ?? "", ["Cluster", "Namespaced"]))
  }
  for (const field of ["plural", "kind"]) {
    if (!isMutableJsonObject(names) || typeof names[field] !== "string" || names[field] === "")
      out.push(requiredFieldError(`spec.names.${field}`))
  }
  if (!Array.isArray(versions) || versions.length === 0) out.push(requiredFieldError("spec.versions"))
  else if (!versions.every((version) => isMutableJsonObject(version) && typeof version["name"] === "string")) {
    out.push(requiredFieldError("spec.versions[0].name"))
  } else if (versions.filter((version) => isMutableJsonObject(version) && version["storage"] === true).length !== 1) {
    out.push(invalidValueFieldError("spec.versions", "", "must have exactly one version marked as storage version"))
  }
  if (out.length === 0 && isMutableJsonObject(names)) {
    const name = `${formatJsonValue(names["plural"])}.${formatJsonValue(spec?.["group"])}`
    if (object.metadata.name !== name) {
      out.push(
        invalidValueFieldError("metadata.name", object.metadata.name ?? "", 'must be spec.names.plural+"."+spec.group'),
      )
    }
  }
  return out
}
