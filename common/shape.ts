/** Checks JSON from another process against a TypeScript type. The compiler keeps the two in step. */
import { isObject, type JsonObject } from "./json.ts"
import { quoteName } from "./plain-text.ts"

/** Returns the path within the value and what is wrong there, such as `.port is not a number`. */
type Check = (value: unknown, depth: number) => string | undefined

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
  | Check
  | "string"
  | "number"
  | "boolean"
  | readonly [AnyShape]
  | { readonly [key: string]: AnyShape }

const maxDepth = 64
/** A longer list overflows the stack when it is spread into a call. */
const maxItems = 100_000
/** Sums of a few such numbers are still valid dates. */
const maxNumber = 1e15

/** Returns the first difference between a value and a shape. Fields that the shape lacks are allowed. */
export function findMismatch(shape: AnyShape, value: unknown, depth = 0): string | undefined {
  if (depth > maxDepth) return " is nested too deeply"
  if (value === undefined) return " is missing"
  if (typeof shape === "function") return shape(value, depth)
  if (typeof shape === "string") {
    if (typeof value !== shape) return ` is not a ${shape}`
    return typeof value === "number" && Math.abs(value) > maxNumber ? " is out of range" : undefined
  }
  if (Array.isArray(shape))
    return Array.isArray(value) ? checkMembers((shape as [AnyShape])[0], value, depth) : " is not a list"
  if (!isObject(value)) return " is not an object"
  for (const [key, field] of Object.entries(shape)) {
    const name = key.replace("?", "")
    const mismatch = name !== key && value[name] === undefined ? undefined : findMismatch(field, value[name], depth + 1)
    if (mismatch !== undefined) return `.${name}${mismatch}`
  }
  const others = Object.entries(value).filter(([name]) => !Object.hasOwn(shape, name) && !(`${name}?` in shape))
  return checkMembers(anything, Object.fromEntries(others), depth)
}

function checkMembers(shape: AnyShape, members: JsonObject | readonly unknown[], depth: number): string | undefined {
  const isList = Array.isArray(members)
  if ((isList ? members : Object.keys(members)).length > maxItems) return ` has more than ${maxItems} items`
  for (const [key, member] of Object.entries(members)) {
    const mismatch = findMismatch(shape, member, depth + 1)
    if (mismatch !== undefined) return `${isList ? `[${key}]` : `.${quoteName(key)}`}${mismatch}`
  }
  return undefined
}

/** Any JSON within the limits on depth and length. */
const anything: Check = (value, depth) =>
  isObject(value) || Array.isArray(value) ? checkMembers(anything, value, depth) : undefined

/** An object with arbitrary keys. */
export const mapOf =
  (shape: AnyShape): Check =>
  (value, depth) =>
    isObject(value) ? checkMembers(shape, value, depth) : " is not an object"

export const oneOf =
  (...allowed: readonly unknown[]): Check =>
  (value) =>
    allowed.includes(value) ? undefined : " has an unknown value"

/** A union. `choose` returns the shape of the member that the value claims to be. */
export const union =
  (choose: (value: unknown) => AnyShape): Check =>
  (value, depth) =>
    findMismatch(choose(value), value, depth)

/** A reason that `describe` can put into words. This saves a second list of all reasons. */
export const describable =
  (describe: (reason: never) => string): Check =>
  (value, depth) => {
    try {
      return typeof describe(value as never) === "string" ? anything(value, depth) : " has an unknown value"
    } catch {
      return " has an unknown value"
    }
  }
