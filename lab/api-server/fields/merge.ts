import { getField, isJsonObject, type JsonObject, setField } from "../../../kubernetes/schema/json.ts"
import type { OpenApiSchema } from "../../../kubernetes/schema/openapi.ts"
import { getFieldSchema } from "../../../config/resources/violations.ts"
import { cloneJson } from "../object.ts"
import { toItemPathElement, getMergeShape, toValuePathElement } from "../schema/shape.ts"
import type { FieldSet } from "./set.ts"

/** Merges the applied configuration into the live value. Maps and keyed lists are merged, and other values are replaced. */
export function mergeAppliedFields(schema: OpenApiSchema | undefined, live: unknown, applied: unknown): unknown {
  if (live === undefined || live === null) return cloneJson(applied)
  const shape = getMergeShape(schema, applied)
  if (shape === "atomic" || shape !== getMergeShape(schema, live)) return cloneJson(applied)
  if (shape === "map" && isJsonObject(live) && isJsonObject(applied)) {
    const result: JsonObject = cloneJson(live)
    for (const [key, value] of Object.entries(applied)) {
      setField(result, key, mergeAppliedFields(getFieldSchema(schema, key), getField(live, key), value))
    }
    return result
  }
  if (!Array.isArray(live) || !Array.isArray(applied)) return cloneJson(applied)
  const toStep = (item: unknown) => toPathElement(schema, item)
  const own = new Map(applied.map((item: unknown) => [toStep(item), item]))
  const kept = live.map((item: unknown) => {
    const wanted = own.get(toStep(item))
    own.delete(toStep(item))
    return wanted === undefined ? cloneJson(item) : mergeAppliedFields(schema?.items, item, wanted)
  })
  return [...kept, ...[...own.values()].map(cloneJson)]
}

/** Deletes the fields that a field manager has left out of its new server-side apply configuration. */
export function removeFields(
  schema: OpenApiSchema | undefined,
  value: unknown,
  /** The fields that the field manager applied earlier, but no longer applies. */
  removed: FieldSet,
  /** The fields that still have a field manager. Neither they nor their parent fields are deleted. */
  kept: FieldSet | undefined,
): unknown {
  const shape = getMergeShape(schema, value)
  if (shape === "map" && isJsonObject(value)) {
    const result: JsonObject = {}
    for (const [key, item] of Object.entries(value)) {
      const step = `f:${key}`
      const left = removeFromChild(
        getFieldSchema(schema, key),
        item,
        removed.children.get(step),
        kept?.children.get(step),
      )
      if (left !== undefined) setField(result, key, left)
    }
    return result
  }

  if (!Array.isArray(value) || shape === "atomic") return value
  const step = (item: unknown) => toPathElement(schema, item)
  return value
    .map((item: unknown) =>
      removeFromChild(schema?.items, item, removed.children.get(step(item)), kept?.children.get(step(item))),
    )
    .filter((item) => item !== undefined)
}

function removeFromChild(
  schema: OpenApiSchema | undefined,
  value: unknown,
  removed: FieldSet | undefined,
  kept: FieldSet | undefined,
): unknown {
  if (removed === undefined) return value
  if (kept === undefined || kept.isEmpty) {
    if (removed.isMember) return undefined
    const left = removeFields(schema, value, removed, undefined)
    const isEmptied = isJsonObject(left) ? Object.keys(left).length === 0 : Array.isArray(left) && left.length === 0
    return isEmptied ? undefined : left
  }
  return removeFields(schema, value, removed, kept)
}

const toPathElement = (schema: OpenApiSchema | undefined, item: unknown): string =>
  isJsonObject(item) ? toItemPathElement(schema, item) : toValuePathElement(item)
