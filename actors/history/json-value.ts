import { omitUndefined } from "../../common/omit-undefined.ts"

/** JSON has no maps and no sets, so they become objects here. `fromJson` makes maps and sets of them again. */
export function toJson(value: unknown): unknown {
  if (value instanceof Map) return { $map: [...value].map(([key, one]) => [key, toJson(one)]) }
  // All sets are sets of names. Their order has no meaning.
  if (value instanceof Set) return { $set: [...value].map(String).sort() }
  if (Array.isArray(value)) return value.map(toJson)
  if (typeof value !== "object" || value === null) return value
  return omitUndefined(Object.fromEntries(Object.entries(value).map(([name, one]) => [name, toJson(one)])))
}

export function fromJson(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(fromJson)
  if (typeof value !== "object" || value === null) return value
  const { $map, $set } = value as { readonly $map?: unknown; readonly $set?: unknown }
  if (Array.isArray($map)) return new Map($map.map((pair) => fromJson(pair) as [unknown, unknown]))
  if (Array.isArray($set)) return new Set($set)
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, fromJson(one)]))
}
