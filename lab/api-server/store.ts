import { WatchCache, type StoreEvent } from "./history.ts"
import { type ObjectKey, type KubeObject, formatNamespacedName } from "./object.ts"

/**
 * Stores all objects under one revision counter. Each write creates one event with the next revision, which becomes the object's
 * `metadata.resourceVersion`. Stored objects are shared, and readers must not mutate them.
 */
export class Store {
  readonly history: WatchCache
  readonly #objects = new Map<string, Map<string, KubeObject>>()
  readonly #uids = new Set<string>()
  readonly #maxObjects: number
  #revision = 1
  #count = 0

  constructor(limits: { readonly events: number; readonly objects: number }) {
    this.history = new WatchCache(limits.events)
    this.#maxObjects = limits.objects
  }

  get revision(): number {
    return this.#revision
  }

  get size(): number {
    return this.#count
  }

  get isFull(): boolean {
    return this.#count >= this.#maxObjects
  }

  get(key: ObjectKey): KubeObject | undefined {
    return this.#objects.get(key.storageKey)?.get(formatNamespacedName(key))
  }

  hasUid(uid: string): boolean {
    return this.#uids.has(uid)
  }

  /** Lists objects sorted by namespace and name, as kube-apiserver does. */
  list(storageKey: string, namespace = ""): KubeObject[] {
    const found = [...(this.#objects.get(storageKey) ?? [])]
    const prefix = `${namespace}/`
    return found
      .filter(([path]) => namespace === "" || path.startsWith(prefix))
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([, object]) => object)
  }

  /** Returns the keys of all objects in a namespace. */
  listKeysInNamespace(namespace: string): ObjectKey[] {
    const prefix = `${namespace}/`
    return [...this.#objects].flatMap(([storageKey, paths]) =>
      [...paths.keys()]
        .filter((path) => path.startsWith(prefix))
        .map((path) => ({ storageKey, namespace, name: path.slice(prefix.length) })),
    )
  }

  /** Lists the objects as they were at a revision. Returns undefined if that revision was compacted. */
  listAt(storageKey: string, namespace: string, revision: number): KubeObject[] | undefined {
    const events = this.history.listSince(revision)
    if (events === undefined) return undefined
    const objects = new Map(
      this.list(storageKey, namespace).map((object) => [formatNamespacedName(object.metadata), object]),
    )
    for (const event of events.toReversed()) {
      if (event.key.storageKey !== storageKey || (namespace !== "" && event.key.namespace !== namespace)) continue
      if (event.old === undefined) objects.delete(formatNamespacedName(event.key))
      else objects.set(formatNamespacedName(event.key), event.old)
    }
    return [...objects].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, object]) => object)
  }

  /** Stores an object at the next revision, without validation. */
  put(key: ObjectKey, object: KubeObject): KubeObject {
    const old = this.get(key)
    const stored = this.#stampRevision(object)
    this.#set(key, stored)
    this.#emit({ type: old === undefined ? "ADDED" : "MODIFIED", key, object: stored, old })
    return stored
  }

  /** Deletes an object. Returns its last state with the resourceVersion of the deletion, or undefined if it does not exist. */
  remove(key: ObjectKey, last?: KubeObject): KubeObject | undefined {
    const old = this.get(key)
    if (old === undefined) return undefined
    this.#objects.get(key.storageKey)?.delete(formatNamespacedName(key))
    this.#count--
    if (old.metadata.uid !== undefined) this.#uids.delete(old.metadata.uid)
    const stored = this.#stampRevision(last ?? old)
    this.#emit({ type: "DELETED", key, object: stored, old })
    return stored
  }

  #set(key: ObjectKey, object: KubeObject): void {
    if (this.get(key) === undefined) this.#count++
    const objects = this.#objects.get(key.storageKey) ?? new Map<string, KubeObject>()
    this.#objects.set(key.storageKey, objects.set(formatNamespacedName(key), object))
    if (object.metadata.uid !== undefined) this.#uids.add(object.metadata.uid)
  }

  #stampRevision(object: KubeObject): KubeObject {
    this.#revision++
    return { ...object, metadata: { ...object.metadata, resourceVersion: String(this.#revision) } }
  }

  #emit(event: Omit<StoreEvent, "revision">): void {
    this.history.append({ ...event, revision: this.#revision })
  }
}
