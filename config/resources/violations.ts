import { isIP } from "node:net"
import { isDeepStrictEqual } from "node:util"
import { addToCache } from "../../common/cache.ts"
import { stringifyExactJson } from "../../common/exact-json.ts"
import { isObject, type JsonObject } from "../../common/json.ts"

/** The keywords that constrain a value, in a CRD or in the Helm chart's schema. `Child` is the type of nested schemas. */
export interface SchemaRules<Child> {
  readonly type?: string | readonly string[] | undefined
  readonly properties?: Readonly<Record<string, Child>> | undefined
  readonly additionalProperties?: Child | boolean | undefined
  readonly items?: Child | undefined
  readonly required?: readonly string[] | undefined
  readonly enum?: readonly unknown[] | undefined
  readonly default?: unknown
  readonly nullable?: boolean | undefined
  readonly format?: string | undefined
  readonly pattern?: string | undefined
  readonly minimum?: number | undefined
  readonly maximum?: number | undefined
  readonly exclusiveMinimum?: boolean | undefined
  readonly exclusiveMaximum?: boolean | undefined
  readonly multipleOf?: number | undefined
  readonly minLength?: number | undefined
  readonly maxLength?: number | undefined
  readonly minItems?: number | undefined
  readonly maxItems?: number | undefined
  readonly uniqueItems?: boolean | undefined
  readonly minProperties?: number | undefined
  readonly maxProperties?: number | undefined
  readonly allOf?: readonly Child[] | undefined
  readonly anyOf?: readonly Child[] | undefined
  readonly oneOf?: readonly Child[] | undefined
  readonly not?: Child | undefined
  readonly "x-kubernetes-int-or-string"?: boolean | undefined
  readonly "x-kubernetes-list-type"?: string | undefined
  readonly "x-kubernetes-list-map-keys"?: readonly string[] | undefined
}

/** Any schema that can be validated. */
export interface Schema extends SchemaRules<Schema> {}

type TextRule = "minLength" | "maxLength" | "pattern" | "format"
type NumberRule = "minimum" | "maximum" | "multipleOf" | "int32"
type ListRule = "minItems" | "maxItems" | "uniqueItems"
type MapRule = "minProperties" | "maxProperties" | "required" | "additionalProperties"

/** A rule that a field breaks. The caller puts it into words. */
export interface Violation {
  readonly rule: "type" | "enum" | "anyOf" | "oneOf" | "not" | TextRule | NumberRule | ListRule | MapRule
  /** The schema that has the rule. */
  readonly schema: Schema
  /** The field, such as `spec.addresses[0]`. */
  readonly path: string
  /** The field's value. For `uniqueItems`, the item's key. */
  readonly value: unknown
  /** The size that breaks a limit, or the number of alternatives of `oneOf` that match. */
  readonly count?: number
}

type Field<Value> = Pick<Violation, "schema" | "path"> & { readonly value: Value }

/** Validates a value, except for CEL rules. It is lazy, so that a caller can stop after the first of 100,000 invalid items. */
export function* findViolations(schema: Schema, value: unknown, path: string): Generator<Violation> {
  if (value === null && schema.nullable === true) return
  const field = { schema, path, value }
  if (!matchesSchemaType(schema, value)) return yield { ...field, rule: "type" }
  if (schema.enum?.some((allowed) => isDeepStrictEqual(allowed, value)) === false) yield { ...field, rule: "enum" }
  if (typeof value === "string") yield* checkText({ schema, path, value })
  if (typeof value === "number" || typeof value === "bigint") yield* checkNumber({ schema, path, value })
  if (Array.isArray(value)) yield* checkList({ schema, path, value })
  if (isObject(value)) yield* checkMap({ schema, path, value })
  yield* checkCombinations(field)
}

/** Returns the name that a schema has for the value's type. */
export function getJsonTypeName(value: unknown): string {
  if (value === null) return "null"
  if (Array.isArray(value)) return "array"
  if (typeof value === "number") return Number.isInteger(value) ? "integer" : "number"
  // Like Go's JSON decoder, treat an integer that does not fit in int64 as a floating-point number.
  if (typeof value === "bigint") return BigInt.asIntN(64, value) === value ? "integer" : "number"
  return typeof value
}

/** Returns the types that a schema allows. An empty list allows all. */
export function listTypes({ type, "x-kubernetes-int-or-string": isIntOrString }: Schema): readonly string[] {
  if (isIntOrString === true) return ["integer", "string"]
  if (type === undefined || type === "") return []
  return typeof type === "string" ? [type] : type
}

/** Returns true if the schema allows the value's type. */
export function matchesSchemaType(schema: Schema, value: unknown): boolean {
  const allowed = listTypes(schema)
  const type = getJsonTypeName(value)
  return allowed.length === 0 || allowed.includes(type) || (type === "integer" && allowed.includes("number"))
}

/** Returns the schema of an object's field, from `properties` or `additionalProperties`. */
export function getFieldSchema<Child>(schema: SchemaRules<Child> | undefined, field: string): Child | undefined {
  const { properties, additionalProperties } = schema ?? {}
  if (properties !== undefined && Object.hasOwn(properties, field)) return properties[field]
  return typeof additionalProperties === "object" ? additionalProperties : undefined
}

function* checkText(field: Field<string>): Generator<Violation> {
  const { minLength = 0, maxLength = Infinity, pattern, format = "" } = field.schema
  const { length } = Array.from(field.value)
  if (length < minLength) yield { ...field, rule: "minLength" }
  if (length > maxLength) yield { ...field, rule: "maxLength" }
  if (pattern !== undefined && compilePattern(pattern)?.test(field.value) === false) yield { ...field, rule: "pattern" }
  if (Object.hasOwn(formats, format) && !formats[format]?.(field.value)) yield { ...field, rule: "format" }
}

const formats: Readonly<Record<string, (text: string) => boolean>> = {
  ipv4: (text) => isIP(text) === 4,
  ipv6: (text) => isIP(text) === 6,
  cidr: (text) => /^[^/]+\/\d{1,3}$/.test(text) && isIP(text.split("/")[0] ?? "") !== 0,
  "date-time": (text) => /^\d{4}-\d\d-\d\d[Tt]\d\d:\d\d:\d\d/.test(text) && !Number.isNaN(Date.parse(text)),
  date: (text) => /^\d{4}-\d\d-\d\d$/.test(text) && !Number.isNaN(Date.parse(text)),
  uuid: (text) => /^[0-9a-f]{8}-?(?:[0-9a-f]{4}-?){3}[0-9a-f]{12}$/i.test(text),
  byte: (text) => /^[A-Za-z0-9+/]*={0,2}$/.test(text),
  duration: (text) => /^[-+]?(?:0|(?:\d+(?:\.\d*)?(?:ns|us|µs|ms|s|m|h))+)$/.test(text),
}

const patterns = new Map<string, RegExp | undefined>()

/**
 * Compiles the regular expression in a schema's `pattern`. Returns undefined if JavaScript cannot parse it. Such a pattern is not
 * enforced.
 */
function compilePattern(pattern: string): RegExp | undefined {
  if (!patterns.has(pattern)) {
    try {
      addToCache(patterns, pattern, new RegExp(pattern, "u"))
    } catch {
      addToCache(patterns, pattern, undefined)
    }
  }
  return patterns.get(pattern)
}

const isMultiple = (value: number | bigint, of: number): boolean =>
  typeof value === "bigint" && Number.isSafeInteger(of) ? value % BigInt(of) === 0n : Number(value) % of === 0

function* checkNumber(field: Field<number | bigint>): Generator<Violation> {
  const { schema, value } = field
  const { minimum = -Infinity, maximum = Infinity, exclusiveMinimum, exclusiveMaximum, multipleOf, format } = schema
  if (exclusiveMinimum === true ? value <= minimum : value < minimum) yield { ...field, rule: "minimum" }
  if (exclusiveMaximum === true ? value >= maximum : value > maximum) yield { ...field, rule: "maximum" }
  if (multipleOf !== undefined && !isMultiple(value, multipleOf)) yield { ...field, rule: "multipleOf" }
  if (format === "int32" && (value > 0x7fffffff || value < -0x80000000)) yield { ...field, rule: "int32" }
}

function* checkList(field: Field<readonly unknown[]>): Generator<Violation> {
  const { schema, path, value } = field
  const { minItems = 0, maxItems = Infinity, items, uniqueItems, "x-kubernetes-list-type": type } = schema
  if (value.length < minItems) yield { ...field, rule: "minItems", count: value.length }
  if (value.length > maxItems) yield { ...field, rule: "maxItems", count: value.length }
  if (items !== undefined) for (const [i, item] of value.entries()) yield* findViolations(items, item, `${path}[${i}]`)
  if (type !== "set" && type !== "map" && uniqueItems !== true) return
  const seen = new Set<string>()
  for (const [i, item] of value.entries()) {
    const key = type === "map" ? getItemKey(schema, item) : item
    const text = stringifyExactJson(key)
    if (seen.has(text)) yield { schema, path: `${path}[${i}]`, value: key, rule: "uniqueItems" }
    seen.add(text)
  }
}

function getItemKey({ items, "x-kubernetes-list-map-keys": keys }: Schema, item: unknown): unknown {
  if (keys === undefined || !isObject(item)) return item
  const entries = keys.map((key) => [key, item[key] ?? items?.properties?.[key]?.default])
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined))
}

function* checkMap(field: Field<JsonObject>): Generator<Violation> {
  const { schema, path, value } = field
  const { minProperties = 0, maxProperties = Infinity, required = [], additionalProperties } = schema
  const toPath = (key: string) => (path === "" ? key : `${path}.${key}`)
  const keys = Object.keys(value).filter((key) => value[key] !== undefined)
  if (keys.length < minProperties) yield { ...field, rule: "minProperties", count: keys.length }
  if (keys.length > maxProperties) yield { ...field, rule: "maxProperties", count: keys.length }
  for (const key of required)
    if (!keys.includes(key)) yield { schema, path: toPath(key), value: undefined, rule: "required" }
  for (const key of keys) {
    const child = getFieldSchema(schema, key)
    if (child !== undefined) yield* findViolations(child, value[key], toPath(key))
    else if (additionalProperties === false)
      yield { schema, path: toPath(key), value: value[key], rule: "additionalProperties" }
  }
}

function* checkCombinations(field: Field<unknown>): Generator<Violation> {
  const { allOf = [], anyOf, oneOf, not } = field.schema
  const check = (part: Schema) => findViolations(part, field.value, field.path)
  const fits = (part: Schema) => check(part).next().done
  for (const part of allOf) yield* check(part)
  if (anyOf?.some(fits) === false) {
    yield { ...field, rule: "anyOf" }
    yield* check(anyOf[0] ?? {})
  }
  const count = oneOf?.filter(fits).length ?? 1
  if (count !== 1) yield { ...field, rule: "oneOf", count }
  if (not !== undefined && fits(not)) yield { ...field, rule: "not" }
}
