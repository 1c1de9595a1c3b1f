import { err, ok, type Result } from "../../common/result.ts"
import type { TypedSchema } from "./schema.ts"

/** A field that violates its schema. */
export interface SchemaViolation {
  /** The field, such as `spec.addresses[0]`. */
  readonly path: string
  /** The error message, which names the field, such as `spec.addresses[0] must be a string`. */
  readonly message: string
}

/** The maximum number of validation errors that are reported. A list could have 100,000 invalid items. */
const maxProblems = 10

/**
 * Validates a value against a schema, except for CEL rules. Removes null fields as the API server does, and keeps
 * unknown fields. Never throws.
 */
export const validateSchema = <Value>(schema: TypedSchema<Value>, value: unknown, path: string) =>
  read(schema, value, path, true)

/** Works like `validateSchema`, but checks only types and required fields. */
export const validateTypes = <Value>(schema: TypedSchema<Value>, value: unknown, path: string) =>
  read(schema, value, path, false)

function read<Value>(
  schema: TypedSchema<Value>,
  value: unknown,
  path: string,
  shouldCheckLimits: boolean,
): Result<Value, readonly SchemaViolation[]> {
  const problems: SchemaViolation[] = []
  const found = visit(schema, value, path, shouldCheckLimits, problems)
  return problems.length > 0 ? err(problems) : ok(found as Value)
}

/** Validates a value and its children against a schema, and returns the value without null fields. */
function visit(
  schema: TypedSchema,
  found: unknown,
  path: string,
  shouldCheckLimits: boolean,
  problems: SchemaViolation[],
): unknown {
  if (problems.length >= maxProblems) return undefined
  // Webhooks parse large integers as BigInt. No field of a spec needs that precision.
  const value = typeof found === "bigint" ? Number(found) : found
  const { matches, description } = types[schema.type]
  if (!matches(value)) {
    problems.push({ path, message: `${path} must be ${description}` })
    return undefined
  }
  if (shouldCheckLimits) for (const message of findViolatedLimits(schema, value, path)) problems.push({ path, message })
  const { items, additionalProperties, properties = {}, required = [] } = schema
  if (Array.isArray(value))
    return items === undefined
      ? value
      : value.map((item, index) => visit(items, item, `${path}[${index}]`, shouldCheckLimits, problems))
  if (typeof value !== "object") return value
  const fields = new Map(Object.entries(value as object).filter(([, field]) => field !== null && field !== undefined))
  for (const name of required)
    if (!fields.has(name)) problems.push({ path: `${path}.${name}`, message: `${path}.${name} is required` })
  for (const [name, field] of fields) {
    const fieldSchema = Object.hasOwn(properties, name) ? properties[name] : additionalProperties
    if (fieldSchema !== undefined)
      fields.set(name, visit(fieldSchema, field, `${path}.${name}`, shouldCheckLimits, problems))
  }
  return Object.fromEntries(fields)
}

const types: Readonly<Record<TypedSchema["type"], { matches: (value: unknown) => boolean; description: string }>> = {
  string: { matches: (value) => typeof value === "string", description: "a string" },
  integer: { matches: Number.isInteger, description: "a whole number" },
  boolean: { matches: (value) => typeof value === "boolean", description: "true or false" },
  array: { matches: Array.isArray, description: "a list" },
  object: {
    matches: (value) => typeof value === "object" && value !== null && !Array.isArray(value),
    description: "an object",
  },
}

/**
 * Returns an error message for each schema constraint, such as a maximum length, that a value violates. The value must already
 * have the right type.
 */
function* findViolatedLimits(schema: TypedSchema, value: unknown, fieldPath: string): Iterable<string> {
  const { minLength = 0, maxLength = Infinity, minItems = 0, maxItems = Infinity, pattern, format } = schema
  const {
    minimum = format === "int32" ? -(2 ** 31) : -Infinity,
    maximum = format === "int32" ? 2 ** 31 - 1 : Infinity,
  } = schema
  if (typeof value === "number") {
    if (value < minimum) yield `${fieldPath} must be at least ${minimum}`
    if (value > maximum) yield `${fieldPath} must be at most ${maximum}`
  } else if (typeof value === "string") {
    const { length } = Array.from(value)
    if (length < minLength) yield `${fieldPath} must have at least ${minLength} characters`
    if (length > maxLength) yield `${fieldPath} must have at most ${maxLength} characters`
    if (pattern !== undefined && !new RegExp(pattern, "u").test(value)) yield `${fieldPath} must match ${pattern}`
    if (format === "date-time" && Number.isNaN(Date.parse(value))) yield `${fieldPath} must be a time (RFC 3339)`
    if (schema.enum?.includes(value) === false) yield `${fieldPath} must be ${schema.enum.join(" or ")}`
  } else if (Array.isArray(value)) {
    if (value.length < minItems) yield `${fieldPath} must have at least ${minItems} items`
    if (value.length > maxItems) yield `${fieldPath} must have at most ${maxItems} items`
  }
}
