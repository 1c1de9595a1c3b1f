import { stringifyExactJson } from "../../common/exact-json.ts"
import { dropZeroValues, applySchemaDefaults } from "./schema/defaults.ts"
import { type StatusCause, invalidValue } from "../../kubernetes/schema/causes.ts"
import { checkCelRules, hasCelRules } from "../../kubernetes/schema/cel.ts"
import { formatValue, isJsonObject, type JsonObject } from "../../kubernetes/schema/json.ts"
import { pruneUnknownFields } from "../../kubernetes/schema/prune.ts"
import { validateAgainstSchema } from "../../kubernetes/schema/validate.ts"
import { getApiVersion, type ServedKind } from "./kinds/kind.ts"
import { decodeMetadata, validateMetadata } from "./metadata.ts"
import { cloneJson, type KubeObject, omit } from "./object.ts"
import { findTypeError } from "./schema/decode.ts"
import { badRequestError, undecodableError } from "./status.ts"

const MAX_SHOWN = 1024

/**
 * Returns a copy of a request body.
 * @throws {ApiError} 400 if it is not an object of this kind.
 */
export function decodeBody(kind: ServedKind, body: unknown): KubeObject {
  const apiVersion = getApiVersion(kind)
  if (!isJsonObject(body)) {
    throw badRequestError(
      `the object provided is unrecognized (must be of type ${kind.kind}): couldn't get version/kind; json parse error: the body is not an object`,
    )
  }
  const decoded = cloneJson(body)
  if (!kind.isCustom) {
    decoded["apiVersion"] ??= apiVersion
    decoded["kind"] ??= kind.kind
  }
  if (typeof decoded["kind"] !== "string" || decoded["kind"] === "") {
    throw badRequestError(`Object 'Kind' is missing in '${stringifyExactJson(body).slice(0, MAX_SHOWN)}'`)
  }
  if (decoded["apiVersion"] !== apiVersion) {
    throw badRequestError(
      `the API version in the data (${formatValue(decoded["apiVersion"] ?? "")}) does not match the expected API version (${apiVersion})`,
    )
  }
  if (decoded["kind"] !== kind.kind) {
    throw badRequestError(`${decoded["kind"]} in version "${kind.version}" cannot be handled as a ${kind.kind}`)
  }
  return decoded as KubeObject
}

/**
 * Prunes unknown fields and applies defaults. Returns the object and the paths of the unknown fields.
 * @throws {ApiError} 400 if a field has a type that kube-apiserver cannot decode.
 */
export function normalizeObject(
  kind: ServedKind,
  object: KubeObject,
  { shouldApplyDefaults = true } = {},
): { readonly object: KubeObject; readonly unknown: string[] } {
  const metadata = decodeMetadata(object)
  const unknown: string[] = []
  let body = pruneUnknownFields(kind.schema, { ...object, metadata: {} }, "", unknown) as JsonObject
  if (!kind.isCustom) {
    const error = findTypeError(kind.schema, body, kind.kind)
    if (error !== undefined) throw undecodableError(kind, error)
    if (kind.schema !== undefined) body = dropZeroValues(kind.schema, body) as JsonObject
    for (const half of ["spec", "status"]) {
      if (body[half] === null) delete body[half]
      else if (body[half] !== undefined && !isJsonObject(body[half])) {
        const problem = `json: cannot unmarshal ${typeof body[half]} into Go struct field ${kind.kind}.${half}`
        throw undecodableError(kind, problem)
      }
    }
  }
  const result = { ...body, apiVersion: object.apiVersion, kind: object.kind, metadata } as KubeObject
  if (shouldApplyDefaults && kind.isCustom) applySchemaDefaults(kind.schema, result)
  if (shouldApplyDefaults) kind.rules.applyDefaults?.(result)
  return { object: result, unknown }
}

/** Returns all validation errors of an object's metadata, schema and kind-specific rules. */
export function validateObject(
  kind: ServedKind,
  object: KubeObject,
  old: KubeObject | undefined,
  subresource: string,
): readonly StatusCause[] {
  const out: StatusCause[] = validateMetadata(kind, object.metadata)
  if (kind.isCustom && kind.schema !== undefined) {
    const errors = validateAgainstSchema(kind.schema, omit(object, "metadata"))
    out.push(...(errors.length > 0 ? errors : checkCelRules(kind.schema, object, old, "")))
    if (errors.length > 0 && hasCelRules(kind.schema)) {
      const text =
        "some validation rules were not checked because the object was invalid; correct the existing errors to complete validation"
      out.push(invalidValue("<nil>", "null", text))
    }
  }
  out.push(...(kind.rules.validate?.(object, old, subresource) ?? []))
  return out
}
