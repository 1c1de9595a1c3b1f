import { isDeepStrictEqual } from "node:util"
import { getObjectAt, asObjectArray } from "../../../common/json.ts"
import { getResourceVersion, getUid } from "../connection/metadata.ts"
import type { ApiObject } from "../../objects.ts"

/** The cache of one collection, keyed by `namespace/name`, or by name for cluster-scoped objects. */
export interface ObjectCache<T> {
  readonly values: ReadonlyMap<string, T>
  /** Converts a Kubernetes object to a cache entry without storing it. Pass such entries to `replace` to store them. */
  convert(key: string, object: ApiObject): CacheEntry<T>
  /** Replaces the whole collection. Keys that are not in `entries` are deleted. */
  replace(entries: ReadonlyMap<string, CacheEntry<T>>): void
  /** Returns the resourceVersion of a cached object. */
  getVersion(key: string): string | undefined
  put(key: string, object: ApiObject): void
  remove(key: string): void
}

/** An API object's identity and the value that is cached for it. `value` is undefined if the cache ignores the object. */
export interface CacheEntry<T> {
  readonly uid: string
  readonly version: string
  readonly value: T | undefined
}

/**
 * Creates an empty cache. `toCachedValue` converts an API object to the cached value, or returns undefined to ignore the
 * object. `onChange` is called only if a cached value changes.
 */
export function createObjectCache<T>(
  toCachedValue: (object: ApiObject, previous: T | undefined) => T | undefined,
  onChange: (key: string, value: T | undefined) => void,
): ObjectCache<T> {
  const values = new Map<string, T>()
  const uids = new Map<string, string>()
  const versions = new Map<string, string>()

  function convert(key: string, object: ApiObject): CacheEntry<T> {
    const uid = getUid(object)
    return {
      uid,
      version: getResourceVersion(object),
      value: toCachedValue(withoutManagedFields(object), uids.get(key) === uid ? values.get(key) : undefined),
    }
  }

  function store(key: string, { uid, version, value }: CacheEntry<T>): void {
    // The UID has changed, so the object was deleted and recreated. Report the deletion first, so that listeners drop their state
    // for the old object.
    if (values.has(key) && uids.get(key) !== uid) remove(key)
    const previous = values.get(key)
    if (value === undefined) return remove(key)
    values.set(key, value)
    uids.set(key, uid)
    versions.set(key, version)
    if (previous === undefined || !isDeepStrictEqual(previous, value)) onChange(key, value)
  }

  function remove(key: string): void {
    if (!values.delete(key)) return
    uids.delete(key)
    versions.delete(key)
    onChange(key, undefined)
  }

  return {
    values,
    convert,
    replace(entries) {
      for (const key of values.keys()) if (!entries.has(key)) remove(key)
      for (const [key, entry] of entries) store(key, entry)
    },
    getVersion: (key) => versions.get(key),
    put: (key, object) => store(key, convert(key, object)),
    remove,
  }
}

/** Removes `managedFields` to save memory. Keeps only the entries that own a Service's `status.loadBalancer`. */
export function withoutManagedFields<T extends ApiObject>(object: T): T {
  const { managedFields, ...metadata } = object.metadata ?? {}
  const kept = asObjectArray(managedFields).filter(
    (entry) => "f:loadBalancer" in getObjectAt(entry.fieldsV1, "f:status"),
  )
  return { ...object, metadata: kept.length === 0 ? metadata : { ...metadata, managedFields: kept } }
}

/** Returns an object's cache key: `namespace/name`, or just `name` if cluster-scoped. Returns undefined if it has no name. */
export function getCacheKey(object: ApiObject): string | undefined {
  const { namespace, name } = object.metadata ?? {}
  if (typeof name !== "string" || name === "") return undefined
  return typeof namespace === "string" && namespace !== "" ? `${namespace}/${name}` : name
}
