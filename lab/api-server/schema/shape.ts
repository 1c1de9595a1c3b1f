import { stringifyExactJson } from "../../../common/exact-json.ts"
import { getField, isJsonObject, type JsonObject } from "../../../kubernetes/schema/json.ts"
import type { OpenApiSchema } from "../../../kubernetes/schema/openapi.ts"
import { getFieldSchema } from "../../../config/resources/violations.ts"

export type MergeShape = "map" | "set" | "keyed-list" | "atomic"

/** Returns how server-side apply merges a value and tracks its ownership: per field, per list item, or as a whole. */
export function getMergeShape(schema: OpenApiSchema | undefined, value: unknown): MergeShape {
  if (isJsonObject(value)) return schema?.["x-kubernetes-map-type"] === "atomic" ? "atomic" : "map"
  if (!Array.isArray(value)) return "atomic"
  const type = schema?.["x-kubernetes-list-type"]
  if (type === "set") return "set"
  return type === "map" && value.every(isJsonObject) ? "keyed-list" : "atomic"
}

/**
 * Returns the `managedFields` path element of a list item, such as `k:{"port":80,"protocol":"TCP"}`. If the item lacks a key
 * field, the default from the schema is used.
 */
export function toItemPathElement(schema: OpenApiSchema | undefined, item: JsonObject): string {
  const keys: JsonObject = {}
  for (const key of [...(schema?.["x-kubernetes-list-map-keys"] ?? [])].sort()) {
    const value = getField(item, key) ?? getFieldSchema(schema?.items, key)?.default
    if (value !== undefined) keys[key] = value
  }
  return `k:${stringifyExactJson(keys)}`
}

/** Returns the `managedFields` key (`v:<JSON>`) for an item of a list with `x-kubernetes-list-type: set`. */
export function toValuePathElement(value: unknown): string {
  return `v:${stringifyExactJson(value)}`
}
