import type { ServedKind } from "./kinds/kind.ts"
import { validateObjectName } from "./names.ts"
import { type StatusCause, isJsonObject, type KubeObject, type Metadata } from "./object.ts"
import { findTypeError } from "./schema/decode.ts"
import { dropZeroValues } from "./schema/prune.ts"
import { objectMetaSchema } from "./schema/shape.ts"
import { invalidValue, requiredField, undecodableError } from "./status.ts"

// This file decodes and validates the `metadata` (ObjectMeta) of Kubernetes objects.

const MAX_ANNOTATION_BYTES = 256 * 1024

/**
 * Returns a copy of the metadata without unknown fields.
 * @throws {ApiError} 400 if a field has the wrong type.
 */
export function decodeMetadata(object: KubeObject): Metadata {
  const raw: unknown = object.metadata ?? {}
  const error =
    findTypeError(objectMetaSchema, raw, "ObjectMeta") ?? (isJsonObject(raw) ? findNullEntry(raw) : undefined)
  if (error !== undefined || !isJsonObject(raw))
    throw undecodableError({ kind: object.kind, version: object.apiVersion }, `${error}`)
  const known = Object.entries(raw).filter(([key]) => Object.hasOwn(objectMetaSchema.properties ?? {}, key))
  const metadata = dropZeroValues(objectMetaSchema, Object.fromEntries(known)) as Metadata
  const managed = raw["managedFields"]
  // Keep `managedFields` if the client sent any entry, even an empty one. Sending `[{}]` is how a client clears the field.
  if (Array.isArray(managed) && managed.length > 0) metadata.managedFields ??= []
  delete (metadata as Record<string, unknown>)["selfLink"]
  return metadata
}

function findNullEntry(metadata: Record<string, unknown>): string | undefined {
  for (const field of ["finalizers", "ownerReferences", "managedFields"]) {
    const list = metadata[field]
    if (Array.isArray(list) && list.some((item) => item === null)) return `null in metadata.${field}`
  }
  return undefined
}

const labelValue = /^(?:[A-Za-z0-9](?:[-A-Za-z0-9_.]*[A-Za-z0-9])?)?$/
const qualifiedName = /^(?:[a-z0-9](?:[-a-z0-9.]*[a-z0-9])?\/)?[A-Za-z0-9](?:[-A-Za-z0-9_.]*[A-Za-z0-9])?$/
const labelValueText =
  "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is '(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?')"
const invalidKeyMessage =
  "name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')"

/** Returns the validation errors of names, labels, annotations and finalizers. */
export function validateMetadata(kind: ServedKind, metadata: Metadata): StatusCause[] {
  const out: StatusCause[] = []
  const { name = "", generateName = "", labels = {}, annotations = {}, finalizers = [] } = metadata
  const generateNameError = generateName === "" ? undefined : validateObjectName(kind.rules.names, generateName, true)
  if (generateNameError !== undefined) out.push(invalidValue("metadata.generateName", generateName, generateNameError))
  if (name === "") out.push(requiredField("metadata.name", "name or generateName is required"))
  else if (generateNameError === undefined) {
    const error = validateObjectName(kind.rules.names, name, false)
    if (error !== undefined) out.push(invalidValue("metadata.name", name, error))
  }
  for (const [key, value] of Object.entries(labels)) {
    if (!isQualified(key)) out.push(invalidValue("metadata.labels", key, invalidKeyMessage))
    const error = validateLabel(value)
    if (error !== undefined) out.push(invalidValue("metadata.labels", value, error))
  }
  let bytes = 0
  for (const [key, value] of Object.entries(annotations)) {
    bytes += key.length + Buffer.byteLength(value)
    if (!isQualified(key.toLowerCase())) out.push(invalidValue("metadata.annotations", key, invalidKeyMessage))
  }
  if (bytes > MAX_ANNOTATION_BYTES) {
    const message = `Too long: may not be more than ${MAX_ANNOTATION_BYTES} bytes`
    out.push({ reason: "FieldValueTooLong", message, field: "metadata.annotations" })
  }
  for (const finalizer of finalizers) {
    if (!isQualified(finalizer)) out.push(invalidValue("metadata.finalizers", finalizer, invalidKeyMessage))
  }
  return out
}

/** Returns the error for an invalid qualified name, such as a label key, or undefined. */
export const validateQualifiedName = (labelKey: string): string | undefined =>
  isQualified(labelKey) ? undefined : invalidKeyMessage

/** Returns the error for an invalid label value, or undefined. */
export function validateLabel(value: string): string | undefined {
  if (value.length > 63) return "must be no more than 63 characters"
  return labelValue.test(value) ? undefined : labelValueText
}

function isQualified(key: string): boolean {
  return qualifiedName.test(key) && (key.split("/").at(-1) ?? "").length <= 63
}

/** Copies the immutable metadata fields from the old object. */
export function copyImmutableMetadata(metadata: Metadata, old: Metadata): void {
  const fixed = [
    "uid",
    "creationTimestamp",
    "generation",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "generateName",
  ] as const
  const target = metadata as Record<string, unknown>
  for (const field of fixed) {
    if (old[field] === undefined) delete target[field]
    else target[field] = old[field]
  }
}
