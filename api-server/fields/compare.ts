import type { OpenApiSchema } from "../definition.ts"
import { isJsonEqual, getOwnProperty, isMutableJsonObject } from "../object.ts"
import {
  getFieldSchema,
  formatListItemKeyForManagedFields,
  getFieldMergeStrategy,
  toManagedFieldsKeyForSetItem,
} from "../schema/shape.ts"
import { FieldPathSet } from "./set.ts"

export interface KubeObjectFieldDiff {
  readonly added: FieldPathSet
  readonly removed: FieldPathSet
  readonly modified: FieldPathSet
}

/**
 * Compares two versions of an object, and returns the paths of the added, removed and modified fields. If a map or list was
 * added, the result includes its own path as well as those of its entries.
 */
export function findChangedFields(
  schema: OpenApiSchema | undefined,
  before: unknown,
  after: unknown,
): KubeObjectFieldDiff {
  const result = { added: new FieldPathSet(), removed: new FieldPathSet(), modified: new FieldPathSet() }
  walk(schema, before, after, [], result)
  return result
}

function walk(
  schema: OpenApiSchema | undefined,
  old: unknown,
  now: unknown,
  path: readonly string[],
  out: KubeObjectFieldDiff,
): void {
  if (old === undefined || old === null) {
    if (now !== undefined && now !== null) insertAll(schema, now, path, out.added)
    return
  }
  if (now === undefined || now === null) {
    insertAll(schema, old, path, out.removed)
    return
  }
  const shape = getFieldMergeStrategy(schema, now)
  if (shape !== getFieldMergeStrategy(schema, old) || shape === "atomic") {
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
function insertAll(
  schema: OpenApiSchema | undefined,
  value: unknown,
  path: readonly string[],
  result: FieldPathSet,
): void {
  if (path.length > 0) result.insert(path)
  for (const [step, part] of listChildFields(schema, value)) {
    if (part.value !== undefined && part.value !== null) insertAll(part.schema, part.value, [...path, step], result)
  }
}

/**
 * Returns the paths of the fields that a field manager owns after it applies `value` by server-side apply. For a map or list, the
 * result has the paths of the entries, but not the path of the map or list itself.
 */
export function computeFieldsOwnedByApply(schema: OpenApiSchema | undefined, value: unknown): FieldPathSet {
  const result = new FieldPathSet()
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

interface FieldValueWithSchema {
  readonly value: unknown
  readonly schema: OpenApiSchema | undefined
}

/**
 * Returns the fields or list items of `value` that can have their own field manager. Each key is a `managedFields` path element,
 * such as `f:name`. The result is empty for scalars and atomic values.
 */
function listChildFields(schema: OpenApiSchema | undefined, value: unknown): Map<string, FieldValueWithSchema> {
  const parts = new Map<string, FieldValueWithSchema>()
  const shape = getFieldMergeStrategy(schema, value)
  if (shape === "map" && isMutableJsonObject(value)) {
    for (const key of Object.keys(value))
      parts.set(`f:${key}`, { value: getOwnProperty(value, key), schema: getFieldSchema(schema, key) })
  } else if (shape === "set" && Array.isArray(value)) {
    for (const item of value) parts.set(toManagedFieldsKeyForSetItem(item), { value: item, schema: schema?.items })
  } else if (shape === "keyed-list" && Array.isArray(value)) {
    for (const item of value)
      if (isMutableJsonObject(item))
        parts.set(formatListItemKeyForManagedFields(schema, item), { value: item, schema: schema?.items })
  }
  return parts
}
