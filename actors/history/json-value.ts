import { omitUndefined } from "../../common/omit-undefined.ts"

/** Converts Maps and Sets to tagged JSON objects, recursively. `fromTaggedJson` reverses this. */
export function toTaggedJson(value: unknown): unknown {
  if (value instanceof Map) return { $map: [...value].map(([key, item]) => [key, toTaggedJson(item)]) }
  // Store a Set as a sorted array of strings. This loses nothing, because callers pass only unordered Sets of strings.
  if (value instanceof Set) return { $set: [...value].map(String).sort() }
  if (Array.isArray(value)) return value.map(toTaggedJson)
  if (typeof value !== "object" || value === null) return value
  return omitUndefined(Object.fromEntries(Object.entries(value).map(([name, item]) => [name, toTaggedJson(item)])))
}

/** Restores the Maps and Sets in a value that `toTaggedJson` converted. */
export function fromTaggedJson(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(fromTaggedJson)
  if (typeof value !== "object" || value === null) return value
  const { $map, $set } = value as { readonly $map?: unknown; readonly $set?: unknown }
  if (Array.isArray($map)) return new Map($map.map((pair) => fromTaggedJson(pair) as [unknown, unknown]))
  if (Array.isArray($set)) return new Set($set)
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, fromTaggedJson(item)]))
}
