import { cloneJson, getOwnProperty, isMutableJsonObject, type MutableJsonObject, setOwnProperty } from "../object.ts"

/** Applies a JSON merge patch (RFC 7386). Null removes a field, objects are merged, and other values are replaced. */
export function applyMergePatch(target: unknown, patch: unknown): unknown {
  if (!isMutableJsonObject(patch)) return cloneJson(patch)
  const result: MutableJsonObject = isMutableJsonObject(target) ? cloneJson(target) : {}
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete result[key]
    else setOwnProperty(result, key, applyMergePatch(getOwnProperty(result, key), value))
  }
  return result
}
