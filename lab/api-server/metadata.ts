import { dropZeroValues } from "./schema/defaults.ts"
import { type StatusCause, invalidValue, requiredField } from "../../kubernetes/schema/causes.ts"
import { isJsonObject } from "../../kubernetes/schema/json.ts"
import type { ServedKind } from "./kinds/kind.ts"
import { validateObjectName } from "./names.ts"
import type { KubeObject, Metadata } from "./object.ts"
import { findTypeError } from "./schema/decode.ts"
import { objectMetaSchema, validateMetadataKeys } from "../../kubernetes/schema/metadata.ts"
import { undecodableError } from "./status.ts"

// This file decodes and validates the `metadata` (ObjectMeta) of Kubernetes objects.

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

/** Returns the validation errors of names, labels, annotations and finalizers. */
export function validateMetadata(kind: ServedKind, metadata: Metadata): StatusCause[] {
  const out: StatusCause[] = []
  const report = (field: string, value: string, error: string | undefined) => {
    if (error !== undefined) out.push(invalidValue(`metadata.${field}`, value, error))
  }
  const { name = "", generateName = "" } = metadata
  const generateNameError = generateName === "" ? undefined : validateObjectName(kind.rules.names, generateName, true)
  report("generateName", generateName, generateNameError)
  if (name === "") out.push(requiredField("metadata.name", "name or generateName is required"))
  else if (generateNameError === undefined) report("name", name, validateObjectName(kind.rules.names, name, false))
  return [...out, ...validateMetadataKeys(metadata)]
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
