import { copy, get, isObject, type JsonObject, set } from "../object.ts"

/** Applies a JSON merge patch (RFC 7386). Null removes a field, objects are merged, and other values are replaced. */
export function mergePatch(target: unknown, patch: unknown): unknown {
  if (!isObject(patch)) return copy(patch)
  const result: JsonObject = isObject(target) ? copy(target) : {}
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete result[key]
    else set(result, key, mergePatch(get(result, key), value))
  }
  return result
}
