import { stringifyLosslessJson } from "../common/exact-json.ts"
import type { ApiResourceDefinition } from "./kinds/kind.ts"
import {
  isJsonEqual,
  getOwnProperty,
  isMutableJsonObject,
  type MutableJsonObject,
  type KubeObject,
  type ManagedFieldsEntry,
  omit,
  setOwnProperty,
} from "./object.ts"

// This file converts Kubernetes objects between their storage version and other API versions, and compares objects.

/** Converts a stored object to the request's version. */
export function toServedVersion(kind: ApiResourceDefinition, object: KubeObject): KubeObject {
  return kind.rules.decode?.(object) ?? object
}

/** Converts a Kubernetes object to the API version in which it is stored. */
export function toStorageVersion(
  kind: ApiResourceDefinition,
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
export function updateLastAppliedAnnotation(merged: KubeObject, applied: unknown): void {
  const { annotations } = merged.metadata
  if (annotations?.[LAST_APPLIED] === undefined) return
  merged.metadata.annotations = { ...annotations, [LAST_APPLIED]: `${stringifyLosslessJson(sortKeys(applied))}\n` }
}

/** Sorts all keys, as Go's JSON encoder does. */
function sortKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortKeys)
  if (!isMutableJsonObject(value)) return value
  const result: MutableJsonObject = {}
  for (const key of Object.keys(value).sort()) setOwnProperty(result, key, sortKeys(getOwnProperty(value, key)))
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
export function bumpGeneration(kind: ApiResourceDefinition, object: KubeObject, old: KubeObject): void {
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
