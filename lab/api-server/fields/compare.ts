import { isJsonEqual, getField, isJsonObject } from "../../../kubernetes/schema/json.ts"
import type { OpenApiSchema } from "../../../kubernetes/schema/openapi.ts"
import { getFieldSchema } from "../../../config/resources/violations.ts"
import { toItemPathElement, getMergeShape, toValuePathElement } from "../schema/shape.ts"
import { FieldSet } from "./set.ts"

export interface FieldChanges {
  readonly added: FieldSet
  readonly removed: FieldSet
  readonly modified: FieldSet
}

/**
 * Compares two versions of an object, and returns the paths of the added, removed and modified fields. If a map or list was
 * added, the result includes its own path as well as those of its entries.
 */
export function compareFields(schema: OpenApiSchema | undefined, before: unknown, after: unknown): FieldChanges {
  const result = { added: new FieldSet(), removed: new FieldSet(), modified: new FieldSet() }
  walk(schema, before, after, [], result)
  return result
}

function walk(
  schema: OpenApiSchema | undefined,
  old: unknown,
  now: unknown,
  path: readonly string[],
  out: FieldChanges,
): void {
  if (old === undefined || old === null) {
    if (now !== undefined && now !== null) insertAll(schema, now, path, out.added)
    return
  }
  if (now === undefined || now === null) {
    insertAll(schema, old, path, out.removed)
    return
  }
  const shape = getMergeShape(schema, now)
  if (shape !== getMergeShape(schema, old) || shape === "atomic") {
    if (!isJsonEqual(old, now)) out.modified.insert(path)
    return
  }
  const before = listChildFields(schema, old)
  const after = listChildFields(schema, now)
  for (const [step, part] of after) walk(part.schema, before.get(step)?.value, part.value, [...path, step], out)
  for (const [step, part] of before) {
    if (!after.has(step)) walk(part.schema, part.value, undefined, [...path, step], out)
  }
}

/** Adds the field path of `value`, and the paths of all fields nested in it, to `result`. */
function insertAll(schema: OpenApiSchema | undefined, value: unknown, path: readonly string[], result: FieldSet): void {
  if (path.length > 0) result.insert(path)
  for (const [step, part] of listChildFields(schema, value)) {
    if (part.value !== undefined && part.value !== null) insertAll(part.schema, part.value, [...path, step], result)
  }
}

/**
 * Returns the paths of the fields that a field manager owns after it applies `value` by server-side apply. For a map or list, the
 * result has the paths of the entries, but not the path of the map or list itself.
 */
export function computeAppliedFields(schema: OpenApiSchema | undefined, value: unknown): FieldSet {
  const result = new FieldSet()
  const visit = (schema: OpenApiSchema | undefined, value: unknown, path: readonly string[]): void => {
    const parts = listChildFields(schema, value)
    const isListItem = /^[kv]:/.test(path.at(-1) ?? "")
    if (path.length > 0 && (isListItem || parts.size === 0)) result.insert(path)
    for (const [step, part] of parts) {
      if (part.value !== undefined) visit(part.schema, part.value, [...path, step])
    }
  }
  visit(schema, value, [])
  return result
}

interface ChildField {
  readonly value: unknown
  readonly schema: OpenApiSchema | undefined
}

/**
 * Returns the fields or list items of `value` that can have their own field manager. Each key is a `managedFields` path element,
 * such as `f:name`. The result is empty for scalars and atomic values.
 */
function listChildFields(schema: OpenApiSchema | undefined, value: unknown): Map<string, ChildField> {
  const parts = new Map<string, ChildField>()
  const shape = getMergeShape(schema, value)
  if (shape === "map" && isJsonObject(value)) {
    for (const key of Object.keys(value))
      parts.set(`f:${key}`, { value: getField(value, key), schema: getFieldSchema(schema, key) })
  } else if (shape === "set" && Array.isArray(value)) {
    for (const item of value) parts.set(toValuePathElement(item), { value: item, schema: schema?.items })
  } else if (shape === "keyed-list" && Array.isArray(value)) {
    for (const item of value)
      if (isJsonObject(item)) parts.set(toItemPathElement(schema, item), { value: item, schema: schema?.items })
  }
  return parts
}
