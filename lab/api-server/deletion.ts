import { formatTimestamp } from "../../common/timestamp.ts"
import { isJsonObject } from "../../kubernetes/schema/json.ts"
import type { StoreEvent } from "./history.ts"
import type { ServedKind } from "./kinds/kind.ts"
import { type ObjectKey, type KubeObject, getArrayAt, getStringAt } from "./object.ts"
import { conflictError, forbiddenError, notFoundError } from "./status.ts"
import type { Store } from "./store.ts"

export interface DeleteOptions {
  readonly uid?: string
  readonly resourceVersion?: string
}

const permanent = new Set(["default", "kube-system", "kube-public", "kube-node-lease"])

/** Implements finalizers, namespace deletion and garbage collection. Unlike in Kubernetes, deletion cascades synchronously. */
export class ObjectDeleter {
  readonly #store: Store
  readonly #nowMs: () => number
  /** Dependent objects, by the uid of their owner. */
  readonly #dependents = new Map<string, Map<string, ObjectKey>>()
  readonly #finishing = new Set<string>()

  constructor(store: Store, nowMs: () => number) {
    this.#store = store
    this.#nowMs = nowMs
  }

  delete(
    kind: ServedKind,
    key: ObjectKey,
    options: DeleteOptions,
    isDryRun: boolean,
  ): { object: KubeObject; isRemoved: boolean } {
    const object = this.#store.get(key)
    if (object === undefined) throw notFoundError(kind, key.name)
    const { uid, resourceVersion } = object.metadata
    if (options.uid !== undefined && options.uid !== uid) {
      const message = `Precondition failed: UID in precondition: ${options.uid}, UID in object meta: ${uid}`
      throw conflictError(kind, key.name, message)
    }
    if (options.resourceVersion !== undefined && options.resourceVersion !== resourceVersion) {
      const message = `Precondition failed: ResourceVersion in precondition: ${options.resourceVersion}, ResourceVersion in object meta: ${resourceVersion}`
      throw conflictError(kind, key.name, message)
    }
    if (isNamespace(kind) && permanent.has(key.name))
      throw forbiddenError(kind, key.name, "this namespace may not be deleted")
    if (isDryRun) return { object, isRemoved: !this.hasFinalizers(kind, object) }
    return this.#removeOrMark(key, object, isNamespace(kind))
  }

  /** Returns true if finalizers keep the object after its deletion. */
  hasFinalizers(kind: ServedKind, object: KubeObject): boolean {
    return hasFinalizers(object, isNamespace(kind))
  }

  /** Continues garbage collection and namespace deletion after an object has changed. Called after every write to the store. */
  observe(event: StoreEvent): void {
    this.#index(event.key, event.old, event.object, event.type === "DELETED")
    if (event.key.storageKey === "/namespaces" && event.type === "MODIFIED") this.finishNamespace(event.key.name)
    if (event.type !== "DELETED") return
    const uid = event.object.metadata.uid
    if (uid !== undefined) this.#collectDependents(uid)
    if (event.key.namespace !== "") this.finishNamespace(event.key.namespace)
  }

  /** Deletes the objects in a terminating namespace, and then the namespace itself. Finalizers can delay both steps. */
  finishNamespace(name: string): void {
    const key: ObjectKey = { storageKey: "/namespaces", namespace: "", name }
    if (this.#finishing.has(name) || this.#store.get(key)?.metadata.deletionTimestamp === undefined) return
    this.#finishing.add(name)
    for (const entry of this.#store.listKeysInNamespace(name)) {
      // Read the object again, because deleting an earlier object may have deleted this one too.
      const object = this.#store.get(entry)
      if (object !== undefined && object.metadata.deletionTimestamp === undefined)
        this.#removeOrMark(entry, object, false)
    }
    this.#finishing.delete(name)
    const namespace = this.#store.get(key)
    if (namespace === undefined || this.#store.listKeysInNamespace(name).length > 0) return
    const finished = { ...namespace, spec: {} }
    if ((namespace.metadata.finalizers ?? []).length === 0) this.#store.remove(key, finished)
  }

  #removeOrMark(
    key: ObjectKey,
    object: KubeObject,
    isNamespaceObject: boolean,
  ): { object: KubeObject; isRemoved: boolean } {
    if (!hasFinalizers(object, isNamespaceObject)) {
      return { object: this.#store.remove(key) ?? object, isRemoved: true }
    }
    if (object.metadata.deletionTimestamp !== undefined) return { object, isRemoved: false }
    const metadata = { ...object.metadata, deletionTimestamp: formatTimestamp(this.#nowMs()) }
    if (metadata.generation !== undefined) metadata.generation++
    const marked: KubeObject = isNamespaceObject
      ? { ...object, metadata, status: { ...object.status, phase: "Terminating" } }
      : { ...object, metadata: { ...metadata, deletionGracePeriodSeconds: 0 } }
    return { object: this.#store.put(key, marked), isRemoved: false }
  }

  #collectDependents(uid: string): void {
    for (const key of Array.from(this.#dependents.get(uid)?.values() ?? [])) {
      const object = this.#store.get(key)
      if (object === undefined || object.metadata.deletionTimestamp !== undefined) continue
      const owners = getOwnerUids(object)
      const isOrphaned = owners.every((owner) => owner === uid || !this.#store.hasUid(owner))
      if (isOrphaned) this.#removeOrMark(key, object, false)
    }
  }

  #index(key: ObjectKey, old: KubeObject | undefined, object: KubeObject, isRemoved: boolean): void {
    const id = `${key.storageKey} ${key.namespace}/${key.name}`
    const before = old === undefined ? [] : getOwnerUids(old)
    const now = isRemoved ? [] : getOwnerUids(object)
    for (const owner of before) {
      if (now.includes(owner)) continue
      const keys = this.#dependents.get(owner)
      keys?.delete(id)
      if (keys?.size === 0) this.#dependents.delete(owner)
    }
    for (const owner of now) {
      const keys = this.#dependents.get(owner) ?? new Map<string, ObjectKey>()
      keys.set(id, key)
      this.#dependents.set(owner, keys)
    }
  }
}

function getOwnerUids(object: KubeObject): string[] {
  return (object.metadata.ownerReferences ?? []).filter(isJsonObject).map((owner) => getStringAt(owner, "uid"))
}

const isNamespace = (kind: ServedKind): boolean => kind.storageKey === "/namespaces"

function hasFinalizers(object: KubeObject, isNamespaceObject: boolean): boolean {
  if ((object.metadata.finalizers ?? []).length > 0) return true
  return isNamespaceObject && getArrayAt(object, "spec", "finalizers").length > 0
}
