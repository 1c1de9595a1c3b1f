import type { Schema } from "../definition.ts"
import { equal, get, isObject } from "../object.ts"
import { fieldSchema, itemStep, shapeOf, valueStep } from "../schema/shape.ts"
import { FieldSet } from "./set.ts"

export interface FieldChanges {
  readonly added: FieldSet
  readonly removed: FieldSet
  readonly modified: FieldSet
}

/** Returns the fields that were added, removed or modified. An added map or list is itself included. */
export function compareFields(schema: Schema | undefined, old: unknown, now: unknown): FieldChanges {
  const result = { added: new FieldSet(), removed: new FieldSet(), modified: new FieldSet() }
  walk(schema, old, now, [], result)
  return result
}

function walk(
  schema: Schema | undefined,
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
  const shape = shapeOf(schema, now)
  if (shape !== shapeOf(schema, old) || shape === "atomic") {
    if (!equal(old, now)) out.modified.insert(path)
    return
  }
  const before = partsOf(schema, old)
  const after = partsOf(schema, now)
  for (const [step, part] of after) walk(part.schema, before.get(step)?.value, part.value, [...path, step], out)
  for (const [step, part] of before) {
    if (!after.has(step)) walk(part.schema, part.value, undefined, [...path, step], out)
  }
}

/** Adds the paths of a value and of all its descendants. */
function insertAll(schema: Schema | undefined, value: unknown, path: readonly string[], into: FieldSet): void {
  if (path.length > 0) into.insert(path)
  for (const [step, part] of partsOf(schema, value)) {
    if (part.value !== undefined && part.value !== null) insertAll(part.schema, part.value, [...path, step], into)
  }
}

/** Returns the fields that an applied configuration owns: leaves, map entries and list items, but not their containers. */
export function appliedSet(schema: Schema | undefined, value: unknown): FieldSet {
  const result = new FieldSet()
  const visit = (schema: Schema | undefined, value: unknown, path: readonly string[]): void => {
    const parts = partsOf(schema, value)
    const item = /^[kv]:/.test(path.at(-1) ?? "")
    if (path.length > 0 && (item || parts.size === 0)) result.insert(path)
    for (const [step, part] of parts) {
      if (part.value !== undefined) visit(part.schema, part.value, [...path, step])
    }
  }
  visit(schema, value, [])
  return result
}

export interface ChildField {
  readonly value: unknown
  readonly schema: Schema | undefined
}

/** Returns the separately owned children of a value, by path step. Scalars and atomic values have none. */
export function partsOf(schema: Schema | undefined, value: unknown): Map<string, ChildField> {
  const parts = new Map<string, ChildField>()
  const shape = shapeOf(schema, value)
  if (shape === "map" && isObject(value)) {
    for (const key of Object.keys(value))
      parts.set(`f:${key}`, { value: get(value, key), schema: fieldSchema(schema, key) })
  } else if (shape === "set" && Array.isArray(value)) {
    for (const item of value) parts.set(valueStep(item), { value: item, schema: schema?.items })
  } else if (shape === "keyed-list" && Array.isArray(value)) {
    for (const item of value)
      if (isObject(item)) parts.set(itemStep(schema, item), { value: item, schema: schema?.items })
  }
  return parts
}
