import { getField, isJsonObject, type JsonObject, setField } from "../../../kubernetes/schema/json.ts"
import { cloneJson } from "../object.ts"

/** Applies a JSON merge patch (RFC 7386). Null removes a field, objects are merged, and other values are replaced. */
export function applyMergePatch(target: unknown, patch: unknown): unknown {
  if (!isJsonObject(patch)) return cloneJson(patch)
  const result: JsonObject = isJsonObject(target) ? cloneJson(target) : {}
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete result[key]
    else setField(result, key, applyMergePatch(getField(result, key), value))
  }
  return result
}
