import { stringifyExactJson } from "../../../common/exact-json.ts"
import {
  formatValue,
  isJsonEqual,
  getField,
  isJsonObject,
  type JsonObject,
  setField,
} from "../../../kubernetes/schema/json.ts"
import type { OpenApiSchema } from "../../../kubernetes/schema/openapi.ts"
import { getFieldSchema } from "../../../config/resources/violations.ts"
import { cloneJson } from "../object.ts"
import { badRequestError } from "../status.ts"

// This file implements strategic merge patch, which matches list items by a merge key. The merge key comes from the kind's
// schema. For a kind without a schema, the key is looked up by the name of the list field.

const keysByField: Readonly<Record<string, string>> = {
  conditions: "type",
  containers: "name",
  initContainers: "name",
  ephemeralContainers: "name",
  volumes: "name",
  volumeMounts: "mountPath",
  volumeDevices: "devicePath",
  env: "name",
  imagePullSecrets: "name",
  secrets: "name",
  addresses: "type",
  taints: "key",
  hostAliases: "ip",
  topologySpreadConstraints: "topologyKey",
  webhooks: "name",
  ownerReferences: "uid",
}
const setFields = new Set(["finalizers", "podCIDRs"])

interface ListRule {
  readonly key?: string
  readonly shouldMerge: boolean
}

function getListRule(schema: OpenApiSchema | undefined, field: string, parent: OpenApiSchema | undefined): ListRule {
  if (schema !== undefined) {
    const key = schema["x-kubernetes-patch-merge-key"]
    if (key !== undefined) return { key, shouldMerge: true }
    return { shouldMerge: schema["x-kubernetes-patch-strategy"] === "merge" }
  }
  // Replace the whole list if the parent object's schema has a fixed set of fields, and this list is not among them.
  // Such a list has no merge key by which to match its items.
  if (parent?.properties !== undefined && parent["x-kubernetes-preserve-unknown-fields"] !== true)
    return { shouldMerge: false }
  const key = Object.hasOwn(keysByField, field) ? keysByField[field] : field === "ports" ? "containerPort" : undefined
  return key === undefined ? { shouldMerge: setFields.has(field) } : { key, shouldMerge: true }
}

/**
 * Applies a strategic merge patch.
 * @throws {ApiError} if the patch is malformed.
 */
export function applyStrategicMergePatch(schema: OpenApiSchema | undefined, target: unknown, patch: unknown): unknown {
  if (!isJsonObject(patch)) throw badRequestError("error decoding patch: the patch is not an object")
  return mergeMaps(schema, isJsonObject(target) ? target : {}, patch)
}

function mergeMaps(schema: OpenApiSchema | undefined, target: JsonObject, patch: JsonObject): JsonObject {
  const directive = getField(patch, "$patch")
  if (directive === "replace") return withoutDirectives(patch)
  if (directive === "delete") return {}
  if (directive !== undefined && directive !== "merge") {
    throw badRequestError(`unknown patch type found: ${formatValue(directive)}`)
  }

  const result: JsonObject = cloneJson(target)
  const retained = getField(patch, "$retainKeys")
  if (Array.isArray(retained)) {
    for (const key of Object.keys(result)) if (!retained.includes(key)) delete result[key]
  }

  for (const [key, value] of Object.entries(patch)) {
    if (key === "$patch" || key === "$retainKeys") continue
    if (key.startsWith("$deleteFromPrimitiveList/")) {
      const field = key.slice("$deleteFromPrimitiveList/".length)
      const list = getField(result, field)
      if (Array.isArray(list) && Array.isArray(value)) {
        const kept = list.filter((item: unknown) => !value.some((removed: unknown) => isJsonEqual(removed, item)))
        setField(result, field, kept)
      }
      continue
    }
    if (key.startsWith("$setElementOrder/")) continue

    const below = getFieldSchema(schema, key)
    if (value === null) delete result[key]
    else if (isJsonObject(value)) {
      const old = getField(result, key)
      setField(result, key, mergeMaps(below, isJsonObject(old) ? old : {}, value))
    } else if (Array.isArray(value)) setField(result, key, mergeLists(below, schema, key, getField(result, key), value))
    else setField(result, key, value)
  }

  for (const [key, order] of Object.entries(patch)) {
    if (key.startsWith("$setElementOrder/")) reorder(schema, result, key.slice("$setElementOrder/".length), order)
  }
  return result
}

function mergeLists(
  schema: OpenApiSchema | undefined,
  parent: OpenApiSchema | undefined,
  field: string,
  old: unknown,
  patch: readonly unknown[],
): unknown[] {
  const rule = getListRule(schema, field, parent)
  const shouldReplace = patch.some((item) => isJsonObject(item) && item["$patch"] === "replace")
  if (!rule.shouldMerge || shouldReplace || !Array.isArray(old)) {
    return patch.filter((item) => !(isJsonObject(item) && typeof item["$patch"] === "string")).map(copyPatchValue)
  }

  if (rule.key === undefined) {
    return [...cloneJson(old), ...patch.filter((item) => !old.some((previous: unknown) => isJsonEqual(previous, item)))]
  }

  const { key } = rule
  const result: unknown[] = cloneJson(old)
  const added: unknown[] = []
  for (const item of patch) {
    const id = isJsonObject(item) ? getField(item, key) : undefined
    if (!isJsonObject(item) || id === undefined)
      throw badRequestError(`map: ${stringifyExactJson(item)} does not contain declared merge key: ${key}`)
    const position = result.findIndex((previous) => isJsonObject(previous) && isJsonEqual(getField(previous, key), id))
    const previous = result[position]
    if (item["$patch"] === "delete") {
      if (position >= 0) result.splice(position, 1)
    } else if (isJsonObject(previous)) result[position] = mergeMaps(schema?.items, previous, item)
    else added.push(mergeMaps(schema?.items, {}, item))
  }

  return sortInPatchOrder(result, added, patch, (item) => (isJsonObject(item) ? getField(item, key) : undefined))
}

/**
 * Sorts a merged list. Items that are in the patch follow the patch's order, and the others keep their original order. A new item
 * goes directly after its predecessor in the patch.
 */
function sortInPatchOrder(
  kept: readonly unknown[],
  added: readonly unknown[],
  patch: readonly unknown[],
  getId: (item: unknown) => unknown,
): unknown[] {
  const rank = (item: unknown) => patch.findIndex((wanted) => isJsonEqual(getId(wanted), getId(item)))
  const named = [...kept.filter((item) => rank(item) >= 0), ...added].sort((a, b) => rank(a) - rank(b))
  const others = kept.filter((item) => rank(item) < 0)
  const getPosition = (item: unknown) => kept.indexOf(item)
  const result: unknown[] = []
  let next = 0
  for (const item of named) {
    const position = getPosition(item)
    const before = others.slice(next).findIndex((other) => getPosition(other) > position)
    const count = position < 0 ? 0 : before < 0 ? others.length - next : before
    result.push(...others.slice(next, next + count), item)
    next += count
  }
  return [...result, ...others.slice(next)]
}

function reorder(schema: OpenApiSchema | undefined, target: JsonObject, field: string, order: unknown): void {
  const list = getField(target, field)
  if (!Array.isArray(list) || !Array.isArray(order)) return
  const { key } = getListRule(getFieldSchema(schema, field), field, schema)
  const getId = (item: unknown) => (key !== undefined && isJsonObject(item) ? getField(item, key) : item)
  setField(target, field, sortInPatchOrder(list, [], order, getId))
}

function withoutDirectives(value: JsonObject): JsonObject {
  const result: JsonObject = {}
  for (const [key, item] of Object.entries(value)) {
    if (key.startsWith("$") || item === null) continue
    setField(result, key, Array.isArray(item) ? item.map(copyPatchValue) : copyPatchValue(item))
  }
  return result
}

const copyPatchValue = (value: unknown): unknown => (isJsonObject(value) ? withoutDirectives(value) : cloneJson(value))
