import { cloneJson, getOwnProperty, isObject, type JsonObject, setOwnProperty } from "../object.ts"

/** Applies a JSON merge patch (RFC 7386). Null removes a field, objects are merged, and other values are replaced. */
export function applyMergePatch(target: unknown, patch: unknown): unknown {
  if (!isObject(patch)) return cloneJson(patch)
  const result: JsonObject = isObject(target) ? cloneJson(target) : {}
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete result[key]
    else setOwnProperty(result, key, applyMergePatch(getOwnProperty(result, key), value))
  }
  return result
}
