import { isIP } from "node:net"
import { stringifyExactJson } from "../../common/exact-json.ts"
import { addToCache } from "./cache.ts"
import { type StatusCause, duplicateValue, invalidValue, unsupportedValue, requiredField } from "./causes.ts"
import { isJsonEqual, getField, isJsonObject } from "./json.ts"
import type { OpenApiSchema } from "./openapi.ts"

const MAX_CAUSES = 100
const patterns = new Map<string, RegExp | undefined>()

/** Validates a value against its schema, with the same error messages as kube-apiserver. */
export function validateAgainstSchema(schema: OpenApiSchema | undefined, value: unknown, path: string): StatusCause[] {
  const causes: StatusCause[] = []
  check(schema, value, path, causes)
  return causes
}

function check(schema: OpenApiSchema | undefined, value: unknown, path: string, out: StatusCause[]): void {
  if (schema === undefined || value === undefined || out.length >= MAX_CAUSES) return
  if (value === null && schema.nullable === true) return
  if (!matchesSchemaType(schema, value)) {
    const actual = getJsonTypeName(value)
    const wanted = schema["x-kubernetes-int-or-string"] === true ? "integer,string" : (schema.type ?? "")
    out.push({
      reason: "FieldValueTypeInvalid",
      message: `Invalid value: "${actual}": ${path} in body must be of type ${wanted}: "${actual}"`,
      field: path,
    })
    return
  }
  if (schema.enum !== undefined && !schema.enum.some((allowed) => isJsonEqual(allowed, value))) {
    out.push(unsupportedValue(path, value, schema.enum))
  }
  if (typeof value === "string") checkText(schema, value, path, out)
  if (typeof value === "number" || typeof value === "bigint") checkNumber(schema, value, path, out)
  if (Array.isArray(value)) checkList(schema, value, path, out)
  if (isJsonObject(value)) checkMap(schema, value, path, out)
  checkCombinations(schema, value, path, out)
}

function getJsonTypeName(value: unknown): string {
  if (value === null) return "null"
  if (Array.isArray(value)) return "array"
  if (typeof value === "number") return Number.isInteger(value) ? "integer" : "number"
  // Like Go's JSON decoder, treat an integer that does not fit in int64 as a floating-point number.
  if (typeof value === "bigint") return BigInt.asIntN(64, value) === value ? "integer" : "number"
  return typeof value
}

/** Returns true if the value has the schema's type, or if the schema has no type. */
export function matchesSchemaType(schema: OpenApiSchema, value: unknown): boolean {
  const type = getJsonTypeName(value)
  if (schema["x-kubernetes-int-or-string"] === true) return type === "integer" || type === "string"
  if (schema.type === undefined || schema.type === "") return true
  return schema.type === type || (schema.type === "number" && type === "integer")
}

function checkText(schema: OpenApiSchema, value: string, path: string, out: StatusCause[]): void {
  const length = Array.from(value).length
  const { minLength, maxLength, pattern, format } = schema
  if (maxLength !== undefined && length > maxLength) {
    out.push({ reason: "FieldValueTooLong", message: `Too long: may not be more than ${maxLength} bytes`, field: path })
  }
  if (minLength !== undefined && length < minLength) {
    out.push(invalidValue(path, value, `${path} in body should be at least ${minLength} chars long`))
  }
  if (pattern !== undefined && compilePattern(pattern)?.test(value) === false) {
    out.push(invalidValue(path, value, `${path} in body should match '${pattern}'`))
  }
  const form = format !== undefined && Object.hasOwn(formats, format) ? formats[format] : undefined
  if (form !== undefined && !form(value)) {
    out.push(invalidValue(path, value, `${path} in body must be of type ${format}: "${value}"`))
  }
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

function checkNumber(schema: OpenApiSchema, value: number | bigint, path: string, out: StatusCause[]): void {
  const { minimum, maximum, exclusiveMinimum, exclusiveMaximum, multipleOf, format } = schema
  if (minimum !== undefined && (exclusiveMinimum === true ? value <= minimum : value < minimum)) {
    const message =
      exclusiveMinimum === true
        ? `${path} in body should be greater than ${minimum}`
        : `${path} in body should be greater than or equal to ${minimum}`
    out.push(invalidValue(path, value, message))
  }
  if (maximum !== undefined && (exclusiveMaximum === true ? value >= maximum : value > maximum)) {
    const message =
      exclusiveMaximum === true
        ? `${path} in body should be less than ${maximum}`
        : `${path} in body should be less than or equal to ${maximum}`
    out.push(invalidValue(path, value, message))
  }
  if (multipleOf !== undefined && !isMultiple(value, multipleOf)) {
    out.push(invalidValue(path, value, `${path} in body should be a multiple of ${multipleOf}`))
  }
  if (format === "int32" && (value > 0x7fffffff || value < -0x80000000)) {
    out.push(invalidValue(path, value, `Checked value must be of type integer with format int32`))
  }
}

function checkList(schema: OpenApiSchema, value: readonly unknown[], path: string, out: StatusCause[]): void {
  const { minItems, maxItems, uniqueItems } = schema
  if (minItems !== undefined && value.length < minItems) {
    out.push(invalidValue(path, value.length, `${path} in body should have at least ${minItems} items`))
  }
  if (maxItems !== undefined && value.length > maxItems) {
    const text = `Too many: ${value.length}: must have at most ${maxItems} items`
    out.push({ reason: "FieldValueTooMany", message: text, field: path })
  }
  value.forEach((item, i) => check(schema.items, item, `${path}[${i}]`, out))
  const type = schema["x-kubernetes-list-type"]
  const keys = schema["x-kubernetes-list-map-keys"]
  const getIdentity = (item: unknown): unknown => {
    if (type !== "map" || keys === undefined || !isJsonObject(item)) return item
    const entries = keys.map((key) => [key, getField(item, key) ?? schema.items?.properties?.[key]?.default])
    return Object.fromEntries(entries.filter(([, value]) => value !== undefined))
  }
  if (type !== "set" && type !== "map" && uniqueItems !== true) return
  const seen = new Set<string>()
  for (const [i, item] of value.entries()) {
    const id = getIdentity(item)
    const text = stringifyExactJson(id)
    if (seen.has(text)) out.push(duplicateValue(`${path}[${i}]`, id))
    seen.add(text)
    if (out.length >= MAX_CAUSES) return
  }
}

function checkMap(
  schema: OpenApiSchema,
  value: Readonly<Record<string, unknown>>,
  path: string,
  out: StatusCause[],
): void {
  const { minProperties, maxProperties, properties, additionalProperties } = schema
  const getChildPath = (key: string) => (path === "" ? key : `${path}.${key}`)
  const size = Object.keys(value).length
  if (minProperties !== undefined && size < minProperties) {
    out.push(invalidValue(path, size, `${path} in body should have at least ${minProperties} properties`))
  }
  if (maxProperties !== undefined && size > maxProperties) {
    const text = `Too many: ${size}: must have at most ${maxProperties} items`
    out.push({ reason: "FieldValueTooMany", message: text, field: path })
  }
  for (const key of schema.required ?? [])
    if (getField(value, key) === undefined) out.push(requiredField(getChildPath(key)))
  for (const [key, item] of Object.entries(value)) {
    if (properties !== undefined && Object.hasOwn(properties, key)) check(properties[key], item, getChildPath(key), out)
    else if (typeof additionalProperties === "object") check(additionalProperties, item, getChildPath(key), out)
  }
}

function checkCombinations(schema: OpenApiSchema, value: unknown, path: string, out: StatusCause[]): void {
  const fits = (part: OpenApiSchema) => validateAgainstSchema(part, value, path).length === 0
  for (const part of schema.allOf ?? []) check(part, value, path, out)
  if (schema.anyOf !== undefined && !schema.anyOf.some(fits)) {
    out.push(invalidValue(path, "", `"${path}" must validate at least one schema (anyOf)`))
    const first = schema.anyOf[0]
    if (first !== undefined) check(first, value, path, out)
  }
  if (schema.oneOf !== undefined) {
    const count = schema.oneOf.filter(fits).length
    if (count !== 1) {
      const found = count === 0 ? "Found none valid" : `Found ${count} valid alternatives`
      out.push(invalidValue(path, "", `"${path}" must validate one and only one schema (oneOf). ${found}`))
    }
  }
  if (schema.not !== undefined && fits(schema.not)) {
    out.push(invalidValue(path, "", `"${path}" must not validate the schema (not)`))
  }
}
