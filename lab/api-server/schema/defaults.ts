import { getField, isJsonObject, type JsonObject, setField } from "../../../kubernetes/schema/json.ts"
import type { OpenApiSchema } from "../../../kubernetes/schema/openapi.ts"
import { getFieldSchema } from "../../../config/resources/violations.ts"

/** Applies defaults in place. A null in a non-nullable field is replaced by the default, if there is one. */
export function applySchemaDefaults(schema: OpenApiSchema | undefined, value: unknown): void {
  if (schema === undefined) return
  if (Array.isArray(value)) {
    for (const item of value) applySchemaDefaults(schema.items, item)
    return
  }
  if (!isJsonObject(value)) return
  for (const [key, below] of Object.entries(schema.properties ?? {})) {
    const present = getField(value, key)
    const isAbsent = present === undefined || (present === null && below.nullable !== true)
    if (isAbsent && below.default !== undefined) setField(value, key, structuredClone(below.default))
    applySchemaDefaults(below, getField(value, key))
  }
  if (typeof schema.additionalProperties === "object") {
    for (const [key, item] of Object.entries(value)) {
      if (!Object.hasOwn(schema.properties ?? {}, key)) applySchemaDefaults(schema.additionalProperties, item)
    }
  }
}

/** Drops nulls and zero values, as Go's `omitempty` does. Nullable fields are pointers in Go and keep their zero values. */
export function dropZeroValues(schema: OpenApiSchema | undefined, value: unknown): unknown {
  if (Array.isArray(value)) return value.map((item: unknown) => dropZeroValues(schema?.items, item))
  if (!isJsonObject(value)) return value
  const result: JsonObject = {}
  for (const [key, item] of Object.entries(value)) {
    const below = getFieldSchema(schema, key)
    const isDeclared = schema?.properties !== undefined && Object.hasOwn(schema.properties, key)
    const left = dropZeroValues(below, item)
    if (left === null || left === undefined) continue
    if (isDeclared && below?.nullable !== true && isZero(left)) continue
    setField(result, key, left)
  }
  return result
}

function isZero(value: unknown): boolean {
  if (Array.isArray(value)) return value.length === 0
  if (isJsonObject(value)) return Object.keys(value).length === 0
  return value === "" || value === 0 || value === false
}
