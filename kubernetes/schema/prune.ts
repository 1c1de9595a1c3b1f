import { isJsonObject, type JsonObject, setField } from "./json.ts"
import type { OpenApiSchema } from "./openapi.ts"
import { getFieldSchema } from "../../config/resources/violations.ts"

/** Returns the value without the fields that its schema does not declare, and adds their paths to `unknown`. */
export function pruneUnknownFields(
  schema: OpenApiSchema | undefined,
  value: unknown,
  path: string,
  unknown: string[],
): unknown {
  if (schema === undefined) return value
  if (Array.isArray(value)) {
    return value.map((item: unknown, i) => pruneUnknownFields(schema.items, item, `${path}[${i}]`, unknown))
  }
  if (!isJsonObject(value)) return value
  const allowsUnknown = schema["x-kubernetes-preserve-unknown-fields"] === true || schema.additionalProperties === true
  const result: JsonObject = {}
  for (const [key, item] of Object.entries(value)) {
    const below = getFieldSchema(schema, key)
    const fieldPath = path === "" ? key : `${path}.${key}`
    if (below !== undefined) setField(result, key, pruneUnknownFields(below, item, fieldPath, unknown))
    else if (allowsUnknown || isEmbeddedResourceField(schema, key)) setField(result, key, item)
    else unknown.push(fieldPath)
  }
  return result
}

function isEmbeddedResourceField(schema: OpenApiSchema, key: string): boolean {
  return schema["x-kubernetes-embedded-resource"] === true && ["apiVersion", "kind", "metadata"].includes(key)
}
