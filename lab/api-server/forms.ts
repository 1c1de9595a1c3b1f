import { stringifyExactJson } from "../../common/exact-json.ts"
import { isJsonEqual, getField, isJsonObject, type JsonObject, setField } from "../../kubernetes/schema/json.ts"
import type { ServedKind } from "./kinds/kind.ts"
import { type KubeObject, type ManagedFieldsEntry, omit } from "./object.ts"

// This file converts Kubernetes objects between their storage version and other API versions, and compares objects.

/** Converts a stored object to the request's version. */
export function toServedVersion(kind: ServedKind, object: KubeObject): KubeObject {
  return kind.rules.decode?.(object) ?? object
}

/** Converts a Kubernetes object to the API version in which it is stored. */
export function toStorageVersion(
  kind: ServedKind,
  object: KubeObject,
  /** Modifies the Kubernetes object in place before it is stored. Throws if the object is invalid. */
  modify: (working: KubeObject) => void,
): KubeObject {
  const encode = kind.rules.encode ?? ((same: KubeObject) => same)
  // A custom resource is validated in the request's API version. A built-in kind is validated in its storage version.
  if (kind.isCustom) {
    modify(object)
    return encode(object)
  }
  const working = encode(object)
  modify(working)
  return working
}

const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"

/** Updates an existing last-applied annotation, so that a user can return to client-side apply. */
export function refreshLastApplied(merged: KubeObject, applied: unknown): void {
  const { annotations } = merged.metadata
  if (annotations?.[LAST_APPLIED] === undefined) return
  merged.metadata.annotations = { ...annotations, [LAST_APPLIED]: `${stringifyExactJson(sortKeys(applied))}\n` }
}

/** Sorts all keys, as Go's JSON encoder does. */
function sortKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortKeys)
  if (!isJsonObject(value)) return value
  const result: JsonObject = {}
  for (const key of Object.keys(value).sort()) setField(result, key, sortKeys(getField(value, key)))
  return result
}

/** Returns a copy with these `managedFields`. An empty list removes the field. */
export function withManagedFields(object: KubeObject, managedFields: readonly ManagedFieldsEntry[]): KubeObject {
  const metadata = omit(object.metadata, "managedFields")
  return {
    ...object,
    metadata: managedFields.length === 0 ? metadata : { ...metadata, managedFields: [...managedFields] },
  }
}

/** Increases `metadata.generation` in place if the desired state differs from that of `old`. */
export function bumpGeneration(kind: ServedKind, object: KubeObject, old: KubeObject): void {
  if (kind.rules.hasGeneration !== true) return
  const ignored = new Set(["metadata", "apiVersion", "kind"])
  if (kind.rules.hasStatusSubresource === true) ignored.add("status")
  const pickDesiredState = (from: KubeObject) =>
    Object.fromEntries(Object.entries(from).filter(([key]) => !ignored.has(key)))
  if (!isJsonEqual(pickDesiredState(object), pickDesiredState(old)))
    object.metadata.generation = (old.metadata.generation ?? 0) + 1
}

/** Returns true if the two objects are equal, apart from the timestamps in `managedFields`. */
export function isNoOpUpdate(a: KubeObject, b: KubeObject): boolean {
  const withoutTimes = (object: KubeObject): KubeObject => {
    const { managedFields, ...metadata } = object.metadata
    const entries = managedFields?.map((entry) => omit(entry, "time"))
    return { ...object, metadata: entries === undefined ? metadata : { ...metadata, managedFields: entries } }
  }
  return isJsonEqual(withoutTimes(a), withoutTimes(b))
}
