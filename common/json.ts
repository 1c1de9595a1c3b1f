/** This file has accessors for JSON of unknown shape. None of them throws. */
import { toCompact } from "./collections.ts"

/** A JSON object whose fields have not been validated. */
export type JsonObject = Readonly<Record<string, unknown>>

/** Returns true for any object except arrays and null. */
export const isObject = (value: unknown): value is JsonObject =>
  typeof value === "object" && value !== null && !Array.isArray(value)

const emptyObject: JsonObject = {}

/** Returns the object at a path, or an empty object if there is none. */
export function getObjectAt(value: unknown, ...path: string[]): JsonObject {
  let current = value
  for (const name of path) current = isObject(current) ? current[name] : undefined
  return isObject(current) ? current : emptyObject
}

/** Returns the value if it is an array, and `[]` otherwise. */
export const asArray = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : [])

/** Returns the objects in an array, or `[]` for any other value. A list with a declared type keeps it. */
export function asObjectArray<Item extends object>(value: readonly Item[] | null | undefined): Item[]
export function asObjectArray(value: unknown): JsonObject[]
export function asObjectArray(value: unknown): JsonObject[] {
  return toCompact(asArray(value).filter(isObject))
}

/** Returns the value if it is a string, and `""` otherwise. */
export const asString = (value: unknown): string => (typeof value === "string" ? value : "")

/** Returns the value if it is a number, and 0 otherwise. */
export const asNumber = (value: unknown): number => (typeof value === "number" ? value : 0)

/** Returns the strings in an array, or `[]` for any other value. */
export const asStringArray = (value: unknown): readonly string[] =>
  toCompact(asArray(value).filter((item) => typeof item === "string"))

/** Returns the string-valued entries of an object, such as labels. */
export function asStringMap(value: unknown): Readonly<Record<string, string>> {
  if (!isObject(value)) return {}
  return Object.fromEntries(
    Object.entries(value).filter((entry): entry is [string, string] => typeof entry[1] === "string"),
  )
}

/** Parses JSON. Returns undefined if it is invalid. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
