import { isIP } from "node:net"
import { Environment, type ParseResult } from "@marcbachmann/cel-js"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { addToCache } from "../../common/cache.ts"
import type { StatusCause } from "./causes.ts"
import { getField, isJsonObject } from "./json.ts"
import type { OpenApiSchema, ValidationRule } from "./openapi.ts"
import { getFieldSchema } from "../../config/resources/violations.ts"

const MAX_CAUSES = 100

const environment = new Environment({ unlistedVariablesAreDyn: true, homogeneousAggregateLiterals: false })
  .registerFunction("isIP(string): bool", (text: string) => isIP(text) !== 0)
  .registerFunction("isCIDR(string): bool", (text: string) => {
    const [address = "", bits = "", ...rest] = text.split("/")
    const family = isIP(address)
    return family !== 0 && rest.length === 0 && /^\d{1,3}$/.test(bits) && Number(bits) <= (family === 4 ? 32 : 128)
  })

type Compiled = { readonly run: ParseResult; readonly isTransitionRule: boolean } | { readonly error: string }
const compiled = new Map<string, Compiled>()

/** Evaluates a schema's `x-kubernetes-validations` recursively. Rules that use `oldSelf` run only if there is an old value. */
export function checkCelRules(
  schema: OpenApiSchema | undefined,
  value: unknown,
  old: unknown,
  path: string,
): StatusCause[] {
  const causes: StatusCause[] = []
  visit(schema, value, old, path, causes)
  return causes
}

function visit(
  schema: OpenApiSchema | undefined,
  value: unknown,
  old: unknown,
  path: string,
  out: StatusCause[],
): void {
  if (schema === undefined || value === undefined || value === null || out.length >= MAX_CAUSES) return
  for (const rule of schema["x-kubernetes-validations"] ?? []) checkRule(rule, schema, value, old, path, out)
  if (Array.isArray(value)) {
    const keys = schema["x-kubernetes-list-type"] === "map" ? (schema["x-kubernetes-list-map-keys"] ?? []) : []
    for (const [i, item] of value.entries())
      visit(schema.items, item, findOldItem(keys, item, old), `${path}[${i}]`, out)
  } else if (isJsonObject(value)) {
    for (const key of Object.keys(value)) {
      const before = isJsonObject(old) ? getField(old, key) : undefined
      visit(getFieldSchema(schema, key), getField(value, key), before, path === "" ? key : `${path}.${key}`, out)
    }
  }
}

/** Finds the previous version of a list item in `old` by comparing the fields `keys`. Returns undefined if `keys` is empty. */
function findOldItem(keys: readonly string[], item: unknown, old: unknown): unknown {
  if (keys.length === 0 || !Array.isArray(old) || !isJsonObject(item)) return undefined
  return old.find(
    (before) => isJsonObject(before) && keys.every((key) => getField(before, key) === getField(item, key)),
  )
}

function checkRule(
  rule: ValidationRule,
  schema: OpenApiSchema,
  value: unknown,
  old: unknown,
  path: string,
  out: StatusCause[],
): void {
  const program = compile(rule.rule)
  const field = rule.fieldPath === undefined ? path : `${path}${rule.fieldPath}`
  const type = schema["x-kubernetes-int-or-string"] === true ? "" : (schema.type ?? "")
  const fail = (detail: string) => {
    const message = `Invalid value: "${type}": ${detail}`
    out.push(omitUndefined({ reason: rule.reason ?? "FieldValueInvalid", message, field: field || undefined }))
  }
  if ("error" in program) return fail(`rule compile error: ${program.error}`)
  if (program.isTransitionRule && old === undefined && rule.optionalOldSelf !== true) return
  const context = omitUndefined<Record<string, unknown>>({ self: toCel(value), oldSelf: toCel(old) })
  try {
    if (program.run(context) !== true) fail(formatRuleMessage(rule, context))
  } catch (error) {
    fail(`evaluation error: ${describeError(error)}`)
  }
}

function formatRuleMessage(rule: ValidationRule, context: Record<string, unknown>): string {
  if (rule.messageExpression !== undefined) {
    const program = compile(rule.messageExpression)
    try {
      const text: unknown = "run" in program ? program.run(context) : undefined
      if (typeof text === "string" && text.trim() !== "") return text
    } catch {
      // The rule's `messageExpression` failed, so use its fixed `message`.
    }
  }
  return rule.message ?? `failed rule: ${rule.rule.trim()}`
}

function compile(text: string): Compiled {
  let program = compiled.get(text)
  if (program === undefined) {
    try {
      program = { run: environment.parse(text), isTransitionRule: /\boldSelf\b/.test(text) }
    } catch (error) {
      program = { error: describeError(error) }
    }
    addToCache(compiled, text, program)
  }
  return program
}

/** Converts JSON to CEL values. A number without a fraction becomes a 64-bit integer. */
function toCel(value: unknown): unknown {
  if (typeof value === "number") return Number.isInteger(value) ? BigInt(value) : value
  if (Array.isArray(value)) return value.map(toCel)
  if (!isJsonObject(value)) return value
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, toCel(item)]))
}

/** Returns true if the schema contains a CEL rule at any depth. */
export function hasCelRules(schema: OpenApiSchema | undefined): boolean {
  if (schema === undefined) return false
  if ((schema["x-kubernetes-validations"] ?? []).length > 0) return true
  const { properties = {}, items, additionalProperties } = schema
  const below = [
    ...Object.values(properties),
    items,
    typeof additionalProperties === "object" ? additionalProperties : undefined,
  ]
  return below.some(hasCelRules)
}

const describeError = (error: unknown): string =>
  error instanceof Error ? (error.message.split("\n")[0] ?? "") : String(error)
