import { isDeepStrictEqual } from "node:util"
import { isObject, type JsonObject, getObjectAt } from "../../../common/json.ts"
import { type FieldPath, findDroppedFields, lastApplied } from "./dropped-fields.ts"

/**
 * Simulates applying a manifest. Lists are replaced, and the manifest's status is ignored.
 * @param dropped The fields to remove. Default: those that are certain to go.
 */
export function applyManifest(
  present: JsonObject | undefined,
  manifest: JsonObject,
  dropped: readonly FieldPath[] = findDroppedFields(present ?? {}, manifest).certain,
): JsonObject {
  const { status: _, metadata, ...rest } = manifest
  // Record the manifest for the next merge, as kubectl does. That record replaces the field managers.
  const annotations = { ...getObjectAt(metadata, "annotations"), [lastApplied]: JSON.stringify(manifest) }
  const wanted = { ...rest, metadata: { ...getObjectAt(metadata), annotations, managedFields: null } }
  return merge(dropped.reduce(removeField, present ?? {}), wanted)
}

/** Compares two objects, ignoring metadata other than labels and annotations. Also ignores `last-applied-configuration`. */
export const isSameObject = (a: JsonObject, b: JsonObject): boolean =>
  isDeepStrictEqual(selectComparableFields(a), selectComparableFields(b))

function selectComparableFields(object: JsonObject): JsonObject {
  const { labels = {}, annotations = {} } = getObjectAt(object, "metadata")
  const { [lastApplied]: _, ...content } = getObjectAt(annotations)
  const { metadata: __, ...rest } = object
  return { ...rest, labels, annotations: content }
}

/** Removes a field, and the maps that held nothing else. */
function removeField(object: JsonObject, [key = "", ...below]: FieldPath): JsonObject {
  const { [key]: value, ...rest } = object
  const inner = below.length === 0 ? {} : removeField(getObjectAt(value), below)
  return Object.keys(inner).length === 0 ? rest : { ...object, [key]: inner }
}

function merge(present: JsonObject, wanted: JsonObject): JsonObject {
  const result = new Map(Object.entries(present))
  for (const [field, value] of Object.entries(wanted)) {
    if (value === null) result.delete(field)
    else result.set(field, isObject(value) ? merge(getObjectAt(result.get(field)), value) : dropEmptyFields(value))
  }
  return Object.fromEntries(result)
}

/** Removes the keys without a value, as `kubectl apply` does, and adds their paths to `dropped`. */
export function dropEmptyFields<T>(value: T, dropped: string[] = [], path = ""): T {
  if (!hasNull(value)) return value
  if (Array.isArray(value)) return value.map((item: unknown, i) => dropEmptyFields(item, dropped, `${path}[${i}]`)) as T
  if (!isObject(value)) return value
  const entries = Object.entries(value).flatMap(([key, inner]) => {
    const field = path === "" ? key : `${path}.${key}`
    if (inner === null) dropped.push(field)
    return inner === null ? [] : [[key, dropEmptyFields(inner, dropped, field)]]
  })
  return Object.fromEntries(entries) as T
}

const hasNull = (value: unknown): boolean =>
  value === null || (typeof value === "object" && Object.values(value).some(hasNull))
