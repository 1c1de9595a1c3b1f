import { stringifyExactJson } from "../../common/exact-json.ts"

/** A JSON object from the Kubernetes API. Its content is checked at run time against a schema, not by TypeScript. */
export type JsonObject = Record<string, unknown>

/** Returns true for a JSON object. Arrays and null are not objects. */
export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value)
}

/** Sets an own property. It is safe for `__proto__`. */
export function setField(target: JsonObject, key: string, value: unknown): void {
  if (key === "__proto__") {
    Object.defineProperty(target, key, { value, enumerable: true, configurable: true, writable: true })
  } else target[key] = value
}

/** Returns an own property, so that keys such as `constructor` give undefined. */
export function getField(target: JsonObject, key: string): unknown {
  return Object.hasOwn(target, key) ? target[key] : undefined
}

/** Compares JSON data. Key order is ignored, and an undefined field counts as absent. */
export function isJsonEqual(a: unknown, b: unknown): boolean {
  if (a === b) return true
  if (Array.isArray(a) || Array.isArray(b)) {
    return (
      Array.isArray(a) && Array.isArray(b) && a.length === b.length && a.every((item, i) => isJsonEqual(item, b[i]))
    )
  }
  if (!isJsonObject(a) || !isJsonObject(b)) return false
  const keysOfA = Object.keys(a).filter((key) => a[key] !== undefined)
  const keysOfB = Object.keys(b).filter((key) => b[key] !== undefined)
  return (
    keysOfA.length === keysOfB.length && keysOfA.every((key) => Object.hasOwn(b, key) && isJsonEqual(a[key], b[key]))
  )
}

/** Formats a value for messages and columns: a scalar as text, anything else as JSON. */
export function formatValue(value: unknown): string {
  if (typeof value === "string") return value
  return typeof value === "object" && value !== null ? stringifyExactJson(value) : `${value as number}`
}
