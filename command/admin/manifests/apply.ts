import { isDeepStrictEqual } from "node:util"
import { isObject, type JsonObject, getObjectAt, asString, parseJson } from "../../../common/json.ts"

const lastApplied = "kubectl.kubernetes.io/last-applied-configuration"

/** Simulates the three-way merge of `kubectl apply`. Lists are replaced, and the manifest's status is ignored. */
export function applyManifest(present: JsonObject | undefined, manifest: JsonObject): JsonObject {
  const { status: _, metadata, ...rest } = manifest
  // Record the manifest for the next merge, as kubectl does.
  const annotations = { ...getObjectAt(metadata, "annotations"), [lastApplied]: JSON.stringify(manifest) }
  const wanted = { ...rest, metadata: { ...getObjectAt(metadata), annotations } }
  if (present === undefined) return mergeThreeWay({}, wanted, {})
  const { status, ...before } = present
  const result = mergeThreeWay(before, wanted, readLastApplied(present))
  return status === undefined ? result : { ...result, status }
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

const readLastApplied = (present: JsonObject): JsonObject =>
  getObjectAt(parseJson(asString(getObjectAt(present, "metadata", "annotations")[lastApplied])))

function mergeThreeWay(present: JsonObject, wanted: JsonObject, before: JsonObject): JsonObject {
  const result = new Map(Object.entries(present))
  for (const field of Object.keys(before)) if (!Object.hasOwn(wanted, field)) result.delete(field)
  for (const [field, value] of Object.entries(wanted)) {
    const existing = result.get(field)
    if (value === null) result.delete(field)
    else if (isObject(value)) result.set(field, mergeThreeWay(getObjectAt(existing), value, getObjectAt(before, field)))
    else result.set(field, value)
  }
  return Object.fromEntries(result)
}
