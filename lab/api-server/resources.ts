import { formatTimestamp } from "../../common/timestamp.ts"
import { invalidValue, requiredField } from "../../kubernetes/schema/causes.ts"
import { randomUUID } from "node:crypto"
import { validateObject, decodeBody, normalizeObject } from "./admission.ts"
import { type DeleteOptions, ObjectDeleter } from "./deletion.ts"
import { serverSideApply, updateManagedFields, type FieldManagerWrite } from "./fields/managers.ts"
import {
  bumpGeneration,
  toStorageVersion,
  toServedVersion,
  refreshLastApplied,
  isNoOpUpdate,
  withManagedFields,
} from "./forms.ts"
import { getApiVersion, type ServedKind } from "./kinds/kind.ts"
import { copyImmutableMetadata } from "./metadata.ts"
import { generateName } from "./names.ts"
import { getValueAt, cloneJson, type ObjectKey, type KubeObject, type ManagedFieldsEntry } from "./object.ts"
import {
  alreadyExistsError,
  ApiError,
  badRequestError,
  conflictError,
  forbiddenError,
  invalidObjectError,
  invalidOptionsError,
  objectModifiedMessage,
  notFoundError,
  undecodableError,
} from "./status.ts"
import type { Store } from "./store.ts"

/** The resource, namespace, name and subresource that an API request addresses. */
export interface RequestTarget {
  readonly kind: ServedKind
  readonly namespace: string
  readonly name: string
  readonly subresource: string
  readonly manager: string
  readonly isDryRun: boolean
  readonly fieldValidation: "Strict" | "Warn" | "Ignore"
  /** The texts of the response's `Warning` headers. Handlers append to this list. */
  readonly warnings: string[]
}

export type ObjectMutation = (old: KubeObject) => KubeObject

export interface ObjectWriteResult {
  readonly object: KubeObject
  readonly isCreated: boolean
}

/**
 * Reads and writes objects with the defaulting and validation of an API server. All methods are synchronous, so concurrent
 * requests cannot interleave.
 */
export class ResourceStore {
  readonly deletion: ObjectDeleter
  readonly #store: Store
  readonly #nowMs: () => number

  constructor(store: Store, nowMs: () => number) {
    this.#store = store
    this.#nowMs = nowMs
    this.deletion = new ObjectDeleter(store, nowMs)
  }

  get(target: RequestTarget): KubeObject {
    const object = this.#store.get(toStoreKey(target))
    if (object === undefined) throw notFoundError(target.kind, target.name)
    return toServedVersion(target.kind, object)
  }

  create(target: RequestTarget, body: unknown): KubeObject {
    const { kind } = target
    const decoded = decodeBody(kind, body)
    const { object, unknown } = normalizeObject(kind, decoded)
    this.#reportUnknownFields(target, unknown, undefined)
    this.#checkNamespace(target, object)
    const managed = updateManagedFields(createEmptyObject(kind), object, this.#describeWrite(target))
    return this.#insert(target, object, managed)
  }

  /** Replaces or patches an object. `change` gets a copy of the current object, converted to the request's API version. */
  update(target: RequestTarget, change: ObjectMutation, options: { readonly isReplace: boolean }): ObjectWriteResult {
    const { kind } = target
    const stored = this.#store.get(toStoreKey(target))
    if (stored === undefined) {
      if (!options.isReplace || kind.rules.canCreateOnUpdate !== true) throw notFoundError(kind, target.name)
      return { object: this.create({ ...target, subresource: "" }, change({} as KubeObject)), isCreated: true }
    }
    const old = toServedVersion(kind, stored)
    const { object, unknown } = normalizeObject(kind, decodeBody(kind, change(cloneJson(old))))
    this.#reportUnknownFields(target, unknown, options.isReplace ? undefined : object)
    this.#checkIdentity(target, object, old, options.isReplace)
    copyImmutableMetadata(object.metadata, old.metadata)
    const base = { ...cloneJson(kind.empty), ...old }
    const managedFields = updateManagedFields(base, object, this.#describeWrite(target))
    return { object: this.#replace(target, stored, old, withManagedFields(object, managedFields)), isCreated: false }
  }

  /** Performs a server-side apply: creates the object, or merges it by field ownership. */
  apply(target: RequestTarget, body: unknown, shouldForce: boolean): ObjectWriteResult {
    const { kind } = target
    if (target.manager === "") {
      throw invalidOptionsError("PatchOptions", [requiredField("fieldManager", "is required for apply patch")])
    }

    const decoded = decodeBody(kind, body)
    if (getValueAt(decoded, "metadata", "managedFields") !== undefined)
      throw badRequestError("metadata.managedFields must be nil")
    const checked = normalizeObject(kind, decoded, { shouldApplyDefaults: false })
    const applied = checked.object
    applied.metadata.name ??= target.name
    this.#matchUrl(target, applied)
    this.#reportUnknownFields(target, checked.unknown, applied)

    const stored = this.#store.get(toStoreKey(target))
    const write = this.#describeWrite(target)
    if (stored === undefined) {
      if (target.subresource !== "") throw notFoundError(kind, target.name)
      const merged = serverSideApply(createEmptyObject(kind), applied, write, shouldForce)
      const { object } = normalizeObject(kind, merged)
      this.#checkNamespace(target, object)
      return { object: this.#insert(target, object, merged.metadata.managedFields ?? []), isCreated: true }
    }

    const old = toServedVersion(kind, stored)
    const base = { ...cloneJson(kind.empty), ...old }
    const { resourceVersion: requestedVersion } = applied.metadata
    if (requestedVersion !== undefined && requestedVersion !== old.metadata.resourceVersion)
      throw conflictError(kind, target.name, objectModifiedMessage)

    const merged = serverSideApply(base, applied, write, shouldForce)
    if (target.manager === "kubectl") refreshLastApplied(merged, body)
    const { object } = normalizeObject(kind, merged)
    this.#checkIdentity(target, object, old, false)
    copyImmutableMetadata(object.metadata, old.metadata)
    const managed = merged.metadata.managedFields ?? []
    return { object: this.#replace(target, stored, old, withManagedFields(object, managed)), isCreated: false }
  }

  delete(target: RequestTarget, options: DeleteOptions): { readonly object: KubeObject; readonly isRemoved: boolean } {
    const result = this.deletion.delete(target.kind, toStoreKey(target), options, target.isDryRun)
    return { ...result, object: toServedVersion(target.kind, result.object) }
  }

  #insert(target: RequestTarget, object: KubeObject, managed: readonly ManagedFieldsEntry[]): KubeObject {
    const { kind } = target
    const { metadata } = object
    if (metadata.resourceVersion !== undefined) {
      throw badRequestError("resourceVersion should not be set on objects to be created")
    }
    if (metadata.name === undefined && metadata.generateName !== undefined) {
      metadata.name = this.#generateFreeName(target, metadata.generateName)
    }

    if (kind.isNamespaced) metadata.namespace = target.namespace
    else delete metadata.namespace
    delete metadata.deletionTimestamp
    delete metadata.deletionGracePeriodSeconds
    delete metadata.generation
    metadata.uid = randomUUID()
    metadata.creationTimestamp = formatTimestamp(this.#nowMs())
    if (kind.rules.hasGeneration === true) metadata.generation = 1

    const ready = toStorageVersion(kind, withManagedFields(object, managed), (working) => {
      kind.rules.prepare?.(working, undefined, target.subresource)
      const causes = validateObject(kind, working, undefined, "")
      if (causes.length > 0) throw invalidObjectError(kind, metadata.name ?? "", causes)
    })

    const name = metadata.name ?? ""
    const key: ObjectKey = { storageKey: kind.storageKey, namespace: metadata.namespace ?? "", name }
    if (this.#store.get(key) !== undefined) throw alreadyExistsError(kind, name)
    if (this.#store.isFull)
      throw new ApiError(
        507,
        "InsufficientStorage",
        "the embedded API server already stores its maximum number of objects",
      )

    const refused = kind.rules.allocate?.(ready, undefined) ?? []
    if (refused.length > 0) throw invalidObjectError(kind, name, refused)
    target.warnings.push(...(kind.rules.warn?.(ready) ?? []))
    return toServedVersion(kind, target.isDryRun ? ready : this.#store.put(key, ready))
  }

  #replace(target: RequestTarget, stored: KubeObject, old: KubeObject, object: KubeObject): KubeObject {
    const { kind, name } = target
    const ready = toStorageVersion(kind, object, (working) => {
      const before = kind.isCustom ? old : stored
      kind.rules.prepare?.(working, before, target.subresource)
      const causes = validateObject(kind, working, before, target.subresource)
      if (causes.length > 0) throw invalidObjectError(kind, name, causes)
      bumpGeneration(kind, working, before)
    })
    if (target.subresource === "") {
      const refused = kind.rules.allocate?.(ready, stored) ?? []
      if (refused.length > 0) throw invalidObjectError(kind, name, refused)
      target.warnings.push(...(kind.rules.warn?.(ready) ?? []))
    }
    ready.metadata.resourceVersion = stored.metadata.resourceVersion ?? ""
    if (isNoOpUpdate(ready, stored)) return toServedVersion(kind, stored)
    if (target.isDryRun) return toServedVersion(kind, ready)
    if (ready.metadata.deletionTimestamp !== undefined && !this.deletion.hasFinalizers(kind, ready)) {
      this.#store.remove(toStoreKey(target), ready)
      return toServedVersion(kind, ready)
    }
    return toServedVersion(kind, this.#store.put(toStoreKey(target), ready))
  }

  #checkIdentity(target: RequestTarget, object: KubeObject, old: KubeObject, isReplace: boolean): void {
    const { kind, name } = target
    const { metadata } = object
    if (metadata.name === undefined && isReplace) {
      throw badRequestError(`the name of the object (based on URL) was undeterminable: name must be provided`)
    }
    this.#matchUrl(target, object)
    if (metadata.uid !== undefined && metadata.uid !== old.metadata.uid) {
      const fixed = invalidValue("metadata.uid", metadata.uid, "field is immutable")
      if (!isReplace) throw invalidObjectError(kind, name, [fixed])
      const message = `Precondition failed: UID in precondition: ${metadata.uid}, UID in object meta: ${old.metadata.uid}`
      throw conflictError(kind, name, message)
    }
    if (metadata.resourceVersion === undefined) {
      if (isReplace && kind.rules.needsResourceVersion === true) {
        const cause = invalidValue("metadata.resourceVersion", 0, "must be specified for an update")
        throw invalidObjectError(kind, name, [cause], "resource")
      }
    } else if (metadata.resourceVersion !== old.metadata.resourceVersion)
      throw conflictError(kind, name, objectModifiedMessage)
  }

  #matchUrl(target: RequestTarget, object: KubeObject): void {
    const { metadata } = object
    if (metadata.name !== undefined && metadata.name !== target.name) {
      throw badRequestError(
        `the name of the object (${metadata.name}) does not match the name on the URL (${target.name})`,
      )
    }
    metadata.name = target.name
    this.#matchNamespace(target, object)
  }

  #matchNamespace(target: RequestTarget, object: KubeObject): void {
    const { metadata } = object
    if (!target.kind.isNamespaced) return
    if (metadata.namespace !== undefined && metadata.namespace !== target.namespace) {
      throw badRequestError("the namespace of the provided object does not match the namespace sent on the request")
    }
    metadata.namespace = target.namespace
  }

  #checkNamespace(target: RequestTarget, object: KubeObject): void {
    const { kind, namespace } = target
    this.#matchNamespace(target, object)
    if (!kind.isNamespaced) return
    const found = this.#store.get({ storageKey: "/namespaces", namespace: "", name: namespace })
    if (found === undefined) {
      throw new ApiError(404, "NotFound", `namespaces "${namespace}" not found`, {
        name: namespace,
        kind: "namespaces",
      })
    }
    if (found.metadata.deletionTimestamp === undefined) return
    const message = `unable to create new content in namespace ${namespace} because it is being terminated`
    throw forbiddenError(kind, object.metadata.name ?? "", message, [
      {
        reason: "NamespaceTerminating",
        message: `namespace ${namespace} is being terminated`,
        field: "metadata.namespace",
      },
    ])
  }

  /** Handles unknown fields according to the request's `fieldValidation`. */
  #reportUnknownFields(target: RequestTarget, unknown: readonly string[], patched: KubeObject | undefined): void {
    if (unknown.length === 0 || target.fieldValidation === "Ignore") return
    const texts = unknown.map((path) => `unknown field "${path}"`)
    if (target.fieldValidation === "Warn") {
      target.warnings.push(...texts)
      return
    }
    const { kind } = target
    const text = `strict decoding error: ${texts.join(", ")}`
    if (patched !== undefined) throw invalidObjectError(kind, target.name, [invalidValue("patch", "", text)])
    throw undecodableError(kind, text)
  }

  #describeWrite(target: RequestTarget): FieldManagerWrite {
    const { kind, subresource } = target
    const other = kind.isCustom ? ["spec", "metadata"] : ["spec"]
    return {
      manager: target.manager,
      apiVersion: getApiVersion(kind),
      subresource,
      time: formatTimestamp(this.#nowMs()),
      schema: kind.schema,
      ignored: subresource === "status" ? other : kind.rules.hasStatusSubresource === true ? ["status"] : [],
    }
  }

  /** Generates a name, and retries a few times if it is taken. */
  #generateFreeName(target: RequestTarget, base: string): string {
    let name = generateName(base)
    for (let i = 0; i < 7 && this.#store.get(toStoreKey({ ...target, name })) !== undefined; i++)
      name = generateName(base)
    return name
  }
}

function createEmptyObject(kind: ServedKind): KubeObject {
  return { ...cloneJson(kind.empty), apiVersion: getApiVersion(kind), kind: kind.kind, metadata: {} }
}

/** Returns the key of a request's object. The namespace of a cluster-scoped kind is ignored. */
export function toStoreKey(target: Pick<RequestTarget, "kind" | "namespace" | "name">): ObjectKey {
  const { kind, namespace, name } = target
  return { storageKey: kind.storageKey, namespace: kind.isNamespaced ? namespace : "", name }
}
