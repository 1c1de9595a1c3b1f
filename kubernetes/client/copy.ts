import { isDeepStrictEqual } from "node:util"
import { type JsonObject, listOf, objectAt, textOf } from "./json.ts"

/** What is known of one collection, by key: `namespace/name`, or the name alone outside namespaces. */
export interface Copy<T> {
  readonly values: ReadonlyMap<string, T>
  /** Converts an object for `replace`, without changing the cache. */
  convert(key: string, object: JsonObject): Entry<T>
  /** Replaces the whole collection. Keys that are not in `entries` are deleted. */
  replace(entries: ReadonlyMap<string, Entry<T>>): void
  put(key: string, object: JsonObject): void
  remove(key: string): void
}

/** A converted object. `value` is undefined if the object is ignored. */
export interface Entry<T> {
  readonly uid: string
  readonly value: T | undefined
}

/** Tells differences only. `keep` says what to remember of an object; undefined counts as if it were not there. */
export function emptyCopy<T>(
  keep: (object: JsonObject, previous: T | undefined) => T | undefined,
  changed: (key: string, value: T | undefined) => void,
): Copy<T> {
  const values = new Map<string, T>()
  const uids = new Map<string, string>()

  function convert(key: string, object: JsonObject): Entry<T> {
    const uid = textOf(objectAt(object, "metadata")["uid"])
    return { uid, value: keep(withoutManagedFields(object), uids.get(key) === uid ? values.get(key) : undefined) }
  }

  function store(key: string, { uid, value }: Entry<T>): void {
    // Deleted and made again while nobody watched: the old one goes first, so that nothing of it lives on in the new.
    if (values.has(key) && uids.get(key) !== uid) remove(key)
    const previous = values.get(key)
    if (value === undefined) return remove(key)
    values.set(key, value)
    uids.set(key, uid)
    if (previous === undefined || !isDeepStrictEqual(previous, value)) changed(key, value)
  }

  function remove(key: string): void {
    if (!values.delete(key)) return
    uids.delete(key)
    changed(key, undefined)
  }

  return {
    values,
    convert,
    replace(entries) {
      for (const key of values.keys()) if (!entries.has(key)) remove(key)
      for (const [key, entry] of entries) store(key, entry)
    },
    put: (key, object) => store(key, convert(key, object)),
    remove,
  }
}

/** Drops `managedFields`, which is often larger than the rest. Only the owners of a Service's addresses are kept. */
function withoutManagedFields(object: JsonObject): JsonObject {
  const { managedFields, ...metadata } = objectAt(object, "metadata")
  const kept = listOf(managedFields).filter((entry) => "f:loadBalancer" in objectAt(entry, "fieldsV1", "f:status"))
  return { ...object, metadata: kept.length === 0 ? metadata : { ...metadata, managedFields: kept } }
}

export function keyOf(object: unknown): string | undefined {
  const { namespace, name } = objectAt(object, "metadata")
  if (typeof name !== "string" || name === "") return undefined
  return typeof namespace === "string" && namespace !== "" ? `${namespace}/${name}` : name
}
