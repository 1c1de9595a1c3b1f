import { getField, isJsonObject, type JsonObject, setField } from "../../kubernetes/schema/json.ts"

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

/** Returns a deep copy of JSON data. Stored objects are shared between readers and must not be mutated. */
export function cloneJson<T>(value: T): T {
  if (Array.isArray(value)) return value.map((item: unknown) => cloneJson(item)) as T
  if (!isJsonObject(value)) return value
  const result: JsonObject = {}
  for (const [key, item] of Object.entries(value)) setField(result, key, cloneJson(item))
  return result as T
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
