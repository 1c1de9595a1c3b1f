/**
 * Checks JSON from another process against a TypeScript type. The compiler keeps the two in step. That process may be of a newer
 * version, with words that the type lacks.
 */
import { memoize } from "./collections.ts"
import { isObject, type JsonObject } from "./json.ts"
import { quoteName } from "./plain-text.ts"

/** Returns the path within the value and what is wrong there, such as `.port is not a number`. */
type Check = (value: unknown, walk: Walk) => string | undefined

interface Walk {
  readonly depth: number
  /** If present, an optional field or a list's item that holds an unknown word is removed, and its name is added here. */
  readonly skipped?: Set<string> | undefined
}

const unknownWord = " has an unknown value"

/** The shape of a type: `"string"`, `["number"]`, `{ name: "string", "port?": "number" }`, or a check from this file. */
export type Shape<T> =
  | Check
  | ([T] extends [string]
      ? "string"
      : [T] extends [number]
        ? "number"
        : [T] extends [boolean]
          ? "boolean"
          : [T] extends [readonly (infer Item)[]]
            ? readonly [Shape<Item>]
            : Fields<T>)

export type Fields<T> = {
  readonly [Key in keyof T & string as undefined extends T[Key] ? `${Key}?` : Key]-?: Shape<NonNullable<T[Key]>>
}

export type AnyShape =
  Check | "string" | "number" | "boolean" | readonly [AnyShape] | { readonly [key: string]: AnyShape }

const maxDepth = 64
/** A longer list overflows the stack when it is spread into a call. */
const maxItems = 100_000
const tooMany = ` has more than ${maxItems} items`
/** Sums of a few such numbers are still valid dates. */
const maxNumber = 1e15

/** Returns the first difference between a value and a shape. Fields that the shape lacks are allowed. */
export function findMismatch(shape: AnyShape, value: unknown, walk: Walk = { depth: 0 }): string | undefined {
  if (walk.depth > maxDepth) return " is nested too deeply"
  if (value === undefined) return " is missing"
  if (typeof shape === "function") return shape(value, walk)
  if (typeof shape === "string") {
    if (typeof value !== shape) return ` is not a ${shape}`
    return typeof value === "number" && Math.abs(value) > maxNumber ? " is out of range" : undefined
  }
  if (Array.isArray(shape))
    return Array.isArray(value) ? checkItems((shape as [AnyShape])[0], value, walk) : " is not a list"
  if (!isObject(value)) return " is not an object"
  const inner = descend(walk)
  const fields = getFields(shape)
  for (const { name, field, isOptional } of fields.values()) {
    const mismatch = isOptional && value[name] === undefined ? undefined : findMismatch(field, value[name], inner)
    if (mismatch === undefined) continue
    if (!isOptional || !skip(name + mismatch, walk)) return `.${name}${mismatch}`
    Reflect.deleteProperty(value, name)
  }
  const others = Object.keys(value).filter((name) => !fields.has(name))
  return others.length === 0 ? undefined : checkMembers(anything, value, walk, others)
}

const descend = ({ depth, skipped }: Walk): Walk => ({ depth: depth + 1, skipped })

/** A status has the same few shapes a million times. */
const getFields = memoize(
  (shape: object) =>
    new Map(
      Object.entries(shape).map(([key, field]: [string, AnyShape]) => {
        const name = key.replace("?", "")
        return [name, { name, field, isOptional: name !== key }]
      }),
    ),
)

function checkMembers(
  shape: AnyShape,
  members: JsonObject,
  walk: Walk,
  keys = Object.keys(members),
): string | undefined {
  if (keys.length > maxItems) return tooMany
  const inner = descend(walk)
  for (const key of keys) {
    const mismatch = findMismatch(shape, members[key], inner)
    if (mismatch !== undefined) return `.${quoteName(key)}${mismatch}`
  }
  return undefined
}

function checkItems(shape: AnyShape, items: unknown[], walk: Walk): string | undefined {
  if (items.length > maxItems) return tooMany
  const inner = descend(walk)
  let kept = 0
  for (let i = 0; i < items.length; i++) {
    const mismatch = findMismatch(shape, items[i], inner)
    if (mismatch === undefined) items[kept++] = items[i]
    else if (!skip(mismatch, walk)) return `[${i}]${mismatch}`
  }
  if (kept < items.length) items.length = kept
  return undefined
}

/** Returns true if the mismatch is only an unknown word, and what holds it may be removed. */
function skip(mismatch: string, { skipped }: Walk): boolean {
  if (skipped === undefined || !mismatch.endsWith(unknownWord)) return false
  skipped.add(mismatch.slice(0, -unknownWord.length).replace(/^\./, "") || "an item")
  return true
}

/** Any JSON within the limits on depth and length. */
const anything: Check = (value, walk) =>
  Array.isArray(value)
    ? checkItems(anything, value, walk)
    : isObject(value)
      ? checkMembers(anything, value, walk)
      : undefined

/** An object with arbitrary keys. */
export const mapOf =
  (shape: AnyShape): Check =>
  (value, walk) =>
    isObject(value) ? checkMembers(shape, value, walk) : " is not an object"

/** One of the words that this version knows. */
export const oneOf =
  (...known: readonly string[]): Check =>
  (value) =>
    typeof value !== "string" ? " is not a string" : known.includes(value) ? undefined : unknownWord

export const exactly =
  (expected: unknown): Check =>
  (value) =>
    value === expected ? undefined : " is not as expected"

/** A union. `choose` returns the shape of the member that the value claims to be. */
export const union =
  (choose: (value: unknown) => AnyShape): Check =>
  (value, walk) =>
    findMismatch(choose(value), value, walk)

/** A value that would mislead if a part were missing, so it is skipped only as a whole. */
export const whole =
  (shape: AnyShape): Check =>
  (value, { depth }) =>
    findMismatch(shape, value, { depth })

/** A reason that `describe` can put into words. This saves a second list of all reasons. */
export const describable =
  (describe: (reason: never) => string): Check =>
  (value, walk) => {
    try {
      return typeof describe(value as never) === "string" ? anything(value, walk) : unknownWord
    } catch {
      return unknownWord
    }
  }
