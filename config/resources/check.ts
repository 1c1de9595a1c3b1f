import { getObjectAt, isObject, type JsonObject } from "../../common/json.ts"
import { err, ok, type Result } from "../../common/result.ts"
import type { TypedSchema } from "./schema.ts"
import { findViolations, getFieldSchema, listTypes, type Schema, type Violation } from "./violations.ts"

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

/**
 * Works like `validateSchema`, for what another version of Troupe has written. An optional field or a list's item that holds an
 * unknown choice is left out.
 */
export const validateKnown = <Value>(schema: TypedSchema<Value>, value: unknown, path: string) =>
  read(schema, skipUnknown(schema, value), path, true)

/** Returns undefined if the value is an unknown choice, or requires one. */
function skipUnknown(schema: Schema | undefined, value: unknown): unknown {
  if (schema === undefined) return value
  if (typeof value === "string") return schema.enum?.includes(value) === false ? undefined : value
  if (Array.isArray(value))
    return value.map((item) => skipUnknown(schema.items, item)).filter((item) => item !== undefined)
  if (!isObject(value)) return value
  const fields = Object.entries(value).map(
    ([name, field]) => [name, skipUnknown(getFieldSchema(schema, name), field)] as const,
  )
  const isUsable = fields.every(([name, field]) => field !== undefined || !schema.required?.includes(name))
  return isUsable ? Object.fromEntries(fields) : undefined
}

/** Works like `validateSchema`, but checks only types and required fields. */
export const validateTypes = <Value>(schema: TypedSchema<Value>, value: unknown, path: string) =>
  read(schema, value, path, false)

/**
 * Returns an object that has the schema's types, whatever `value` is. A field with a wrong type is left out, or is empty if the
 * schema requires it.
 */
export function keepWellTyped({ properties = {}, required = [] }: TypedSchema, value: unknown): JsonObject {
  const fields: Record<string, unknown> = {}
  for (const [name, schema] of Object.entries(properties)) {
    const field = validateTypes(schema, getObjectAt(value)[name], name)
    if (field.ok) fields[name] = field.value
    else if (required.includes(name)) fields[name] = emptyValues[schema.type]
  }
  return fields
}

const emptyValues = { string: "", integer: 0, boolean: false, array: [], object: {} }

function read<Value>(
  schema: TypedSchema<Value>,
  value: unknown,
  path: string,
  shouldCheckLimits: boolean,
): Result<Value, readonly SchemaViolation[]> {
  const normalized = normalize(schema, value)
  const problems = findViolations(schema, normalized, path)
    .filter(({ rule }) => shouldCheckLimits || rule === "type" || rule === "required")
    .filter((violation) => !isImplied(violation))
    .take(maxProblems)
    .map((violation) => ({ path: violation.path, message: `${violation.path} ${describeViolation(violation)}` }))
    .toArray()
  return problems.length > 0 ? err(problems) : ok(normalized as Value)
}

/** A field's own bound says more than that of int32. */
const isImplied = ({ rule, value, schema: { minimum = -Infinity, maximum = Infinity } }: Violation): boolean =>
  rule === "int32" && (Number(value) < minimum || Number(value) > maximum)

/** Returns the value without null fields. It goes no deeper than the schema. */
function normalize(schema: Schema | undefined, value: unknown): unknown {
  if (schema === undefined) return value
  // Webhooks parse large integers as BigInt. No field of a spec needs that precision.
  if (typeof value === "bigint") return Number(value)
  if (Array.isArray(value)) return value.map((item) => normalize(schema.items, item))
  if (!isObject(value)) return value
  const fields = Object.entries(value).filter(([, field]) => field !== null && field !== undefined)
  return Object.fromEntries(fields.map(([name, field]) => [name, normalize(getFieldSchema(schema, name), field)]))
}

const typeNames: Readonly<Record<string, string>> = {
  string: "a string",
  integer: "a whole number",
  boolean: "true or false",
  array: "a list",
  object: "an object",
}

/** Returns the rule as the end of a sentence about the field, such as `must be a string`. */
export function describeViolation({ rule, schema, value }: Violation): string {
  const types = listTypes(schema).map((type) => typeNames[type] ?? type)
  const choices = schema.enum?.map((choice) => (choice === "" ? '""' : String(choice)))
  const texts: Partial<Record<typeof rule, string>> = {
    type: `must be ${types.join(" or ")}`,
    enum: `must be ${choices?.join(" or ")}`,
    required: "is required",
    additionalProperties: "is unknown",
    minimum: `must be at least ${schema.minimum}`,
    maximum: `must be at most ${schema.maximum}`,
    int32: typeof value === "number" && value < 0 ? "must be at least -2147483648" : "must be at most 2147483647",
    minLength: `must have at least ${schema.minLength} characters`,
    maxLength: `must have at most ${schema.maxLength} characters`,
    pattern: `must match ${schema.pattern}`,
    // Troupe's schemas give strings no other format.
    format: "must be a time (RFC 3339)",
    minItems: `must have at least ${schema.minItems} items`,
    maxItems: `must have at most ${schema.maxItems} items`,
    maxProperties: `must have at most ${schema.maxProperties} fields`,
  }
  return texts[rule] ?? `violates ${rule}`
}
