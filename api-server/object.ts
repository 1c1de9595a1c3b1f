import { stringifyExactJson } from "../common/exact-json.ts"

/** A JSON object from the Kubernetes API. Its content is checked at run time against a schema, not by TypeScript. */
export type JsonObject = Record<string, unknown>

/** An entry of `metadata.managedFields`: the fields that one manager owns. */
export interface ManagedFieldsEntry {
  manager?: string
  operation?: string
  apiVersion?: string
  time?: string
  fieldsType?: string
  fieldsV1?: JsonObject
  subresource?: string
}

export interface Metadata {
  name?: string
  generateName?: string
  namespace?: string
  uid?: string
  resourceVersion?: string
  generation?: number
  creationTimestamp?: string
  deletionTimestamp?: string
  deletionGracePeriodSeconds?: number
  labels?: Record<string, string>
  annotations?: Record<string, string>
  ownerReferences?: JsonObject[]
  finalizers?: string[]
  managedFields?: ManagedFieldsEntry[]
}

/** A Kubernetes object of any kind. */
export interface KubeObject {
  apiVersion: string
  kind: string
  metadata: Metadata
  spec?: JsonObject
  status?: JsonObject
  [field: string]: unknown
}

/** Returns true for a JSON object. Arrays and null are not objects. */
export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value)
}

/** Returns a deep copy of JSON data. Stored objects are shared between readers and must not be mutated. */
export function cloneJson<T>(value: T): T {
  if (Array.isArray(value)) return value.map((item: unknown) => cloneJson(item)) as T
  if (!isJsonObject(value)) return value
  const result: JsonObject = {}
  for (const [key, item] of Object.entries(value)) setField(result, key, cloneJson(item))
  return result as T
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

/** Returns the value at a path, or undefined if the path does not exist. */
export function getValueAt(value: unknown, ...path: readonly (string | number)[]): unknown {
  let current = value
  for (const step of path) {
    if (Array.isArray(current)) current = current[Number(step)]
    else if (isJsonObject(current)) current = getField(current, String(step))
    else return undefined
  }
  return current
}

/** Returns the string at a path, or `""` if there is none. */
export function getStringAt(value: unknown, ...path: readonly (string | number)[]): string {
  const found = getValueAt(value, ...path)
  return typeof found === "string" ? found : ""
}

/** Returns the array at a path, or `[]` if there is none. */
export function getArrayAt(value: unknown, ...path: readonly (string | number)[]): unknown[] {
  const found = getValueAt(value, ...path)
  return Array.isArray(found) ? found : []
}

/** Formats a value for messages and columns: a scalar as text, anything else as JSON. */
export function formatValue(value: unknown): string {
  if (typeof value === "string") return value
  return typeof value === "object" && value !== null ? stringifyExactJson(value) : `${value as number}`
}

/** Returns `namespace/name`, which is also the key by which list responses are sorted. */
export const formatNamespacedName = ({ namespace = "", name = "" }: Pick<Metadata, "namespace" | "name">): string =>
  `${namespace}/${name}`

/** Returns a shallow copy without these keys. */
export function omit<T extends object, K extends keyof T>(object: T, ...keys: readonly K[]): Omit<T, K> {
  const result = { ...object }
  for (const key of keys) delete result[key]
  return result
}

/** The storage key of an object: `group/resource`, namespace (empty for cluster scope) and name. */
export interface ObjectKey {
  readonly storageKey: string
  readonly namespace: string
  readonly name: string
}

/** A field's validation error, as in `Status.details.causes`. */
export interface StatusCause {
  readonly reason?: string
  readonly message: string
  readonly field?: string
}
