import { getField, isJsonObject } from "../../../kubernetes/schema/json.ts"
import type { OpenApiSchema } from "../../../kubernetes/schema/openapi.ts"
import { getFieldSchema, matchesSchemaType } from "../../../config/resources/violations.ts"

/**
 * Returns Go's JSON decoding error for the first field with a wrong type, or undefined. For built-in kinds, kube-apiserver
 * reports this as 400 Bad Request and not as a validation error (422).
 */
export function findTypeError(schema: OpenApiSchema | undefined, value: unknown, path: string): string | undefined {
  if (schema === undefined || value === null || value === undefined) return undefined
  if (!matchesSchemaType(schema, value)) {
    return `json: cannot unmarshal ${getGoValueName(value)} into Go struct field ${path} of type ${getGoTypeName(schema)}`
  }
  if (Array.isArray(value)) return findFirstTypeError(value.map((item) => [schema.items, item, path] as const))
  if (!isJsonObject(value)) return undefined
  return findFirstTypeError(
    Object.keys(value).map((key) => [getFieldSchema(schema, key), getField(value, key), `${path}.${key}`] as const),
  )
}

function findFirstTypeError(
  parts: readonly (readonly [OpenApiSchema | undefined, unknown, string])[],
): string | undefined {
  for (const [schema, value, path] of parts) {
    const error = findTypeError(schema, value, path)
    if (error !== undefined) return error
  }
  return undefined
}

function getGoValueName(value: unknown): string {
  if (typeof value === "boolean") return "bool"
  if (typeof value === "bigint") return "number"
  return Array.isArray(value) ? "array" : typeof value
}

const scalars: Readonly<Record<string, string>> = { integer: "int32", boolean: "bool" }

function getGoTypeName(schema: OpenApiSchema): string {
  const { type = "interface {}", items, additionalProperties } = schema
  if (type === "array") return `[]${items === undefined ? "interface {}" : getGoTypeName(items)}`
  if (type !== "object") return scalars[type] ?? type
  return typeof additionalProperties === "object" ? `map[string]${getGoTypeName(additionalProperties)}` : "struct"
}
