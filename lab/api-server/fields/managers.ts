import { omitUndefined } from "../../../common/omit-undefined.ts"
import { isJsonEqual, isJsonObject } from "../../../kubernetes/schema/json.ts"
import type { OpenApiSchema } from "../../../kubernetes/schema/openapi.ts"
import { type KubeObject, type ManagedFieldsEntry, omit } from "../object.ts"
import { ApiError } from "../status.ts"
import { computeAppliedFields, compareFields } from "./compare.ts"
import { mergeAppliedFields, removeFields } from "./merge.ts"
import { FieldSet } from "./set.ts"

// This file implements field ownership (`metadata.managedFields`) and server-side apply.

interface Manager {
  readonly name: string
  readonly operation: "Apply" | "Update"
  readonly apiVersion: string
  readonly subresource: string
  fields: FieldSet
  time: string | undefined
}

type Managers = Map<string, Manager>

/** The details of a write that are recorded in `metadata.managedFields`. */
export interface FieldManagerWrite {
  readonly manager: string
  readonly apiVersion: string
  readonly subresource: string
  /** The timestamp for the `managedFields` entry, in RFC 3339 format and whole seconds. */
  readonly time: string
  readonly schema: OpenApiSchema | undefined
  /** The top-level fields that this request cannot change, such as `status`. The field manager does not become their owner. */
  readonly ignored: readonly string[]
}

// The fields that never appear in `managedFields`: those that identify the object, and those that the API server sets.
const unowned = [
  ["f:apiVersion"],
  ["f:kind"],
  ...[
    "name",
    "namespace",
    "creationTimestamp",
    "selfLink",
    "uid",
    "generation",
    "managedFields",
    "resourceVersion",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
  ].map((field) => ["f:metadata", `f:${field}`]),
]

/** Returns the `managedFields` after a create, replace or patch. The writer becomes the owner of the fields it changed. */
export function updateManagedFields(
  old: KubeObject,
  updated: KubeObject,
  write: FieldManagerWrite,
): ManagedFieldsEntry[] {
  // Like kube-apiserver, ignore the `managedFields` in a request for a subresource.
  const submitted = write.subresource === "" ? updated.metadata.managedFields : undefined
  if (submitted?.length === 1 && submitted[0] !== undefined && Object.keys(submitted[0]).length === 0) return []
  let managers = decode(submitted)
  if (managers.size === 0) managers = decode(old.metadata.managedFields)
  const changes = compareFields(write.schema, withoutManagedFields(old), withoutManagedFields(updated))
  const taken = selectOwnable(changes.added.union(changes.modified), write)
  const removed = selectOwnable(changes.removed, write)
  for (const manager of managers.values()) manager.fields = manager.fields.difference(taken).difference(removed)
  if (!taken.isEmpty) {
    const key = getManagerKey(write.manager, "Update", write)
    const own = managers.get(key)
    managers.set(key, {
      name: write.manager,
      operation: "Update",
      apiVersion: write.apiVersion,
      subresource: write.subresource,
      fields: own === undefined ? taken : own.fields.union(taken),
      time: write.time,
    })
  }
  return encode(managers)
}

/**
 * Performs a server-side apply.
 * @throws {ApiError} 409 with one cause for each field that another manager owns with a different value.
 */
export function serverSideApply(
  live: KubeObject,
  applied: KubeObject,
  write: FieldManagerWrite,
  shouldForce: boolean,
): KubeObject {
  const managers = decode(live.metadata.managedFields)
  const key = getManagerKey(write.manager, "Apply", write)
  const before = managers.get(key)
  const fields = selectOwnable(computeAppliedFields(write.schema, withoutManagedFields(applied)), write)
  const own: Manager = {
    name: write.manager,
    operation: "Apply",
    apiVersion: write.apiVersion,
    subresource: write.subresource,
    fields,
    time: before?.time,
  }
  managers.set(key, own)

  const base = withoutManagedFields(live)
  let merged = mergeAppliedFields(write.schema, base, withoutManagedFields(applied))
  if (before !== undefined) {
    const owned = [...managers.values()].reduce((all, manager) => all.union(manager.fields), new FieldSet())
    merged = removeFields(write.schema, merged, before.fields.difference(owned), owned)
  }

  const changes = compareFields(write.schema, base, merged)
  const changed = changes.added.union(changes.modified)
  const clashes = new Map<Manager, FieldSet>()
  for (const [other, manager] of managers) {
    const clash = manager.fields.intersection(changed)
    if (other !== key && !clash.isEmpty) clashes.set(manager, clash)
  }
  if (clashes.size > 0 && !shouldForce) throw toConflictError(clashes)

  for (const [other, manager] of managers) {
    if (other !== key) manager.fields = manager.fields.difference(clashes.get(manager)).difference(changes.removed)
  }
  if (!isJsonEqual(base, merged)) own.time = write.time

  const result = (isJsonObject(merged) ? merged : {}) as KubeObject
  return {
    ...result,
    apiVersion: applied.apiVersion,
    kind: applied.kind,
    metadata: { ...result.metadata, managedFields: encode(managers) },
  }
}

function toConflictError(clashes: ReadonlyMap<Manager, FieldSet>): ApiError {
  const byManager = [...clashes]
    .map(([manager, fields]) => ({
      owner: formatManager(manager),
      paths: [...fields.paths()].map(formatFieldPath).sort(),
    }))
    .sort((a, b) => (a.owner < b.owner ? -1 : 1))
  const causes = byManager.flatMap(({ owner, paths }) =>
    paths.map((field) => ({ reason: "FieldManagerConflict", message: `conflict with ${owner}`, field })),
  )
  const text =
    causes.length === 1
      ? `1 conflict: ${causes[0]?.message}: ${causes[0]?.field}`
      : `${causes.length} conflicts: ${byManager
          .map(({ owner, paths }) => [`conflicts with ${owner}:`, ...paths.map((field) => `- ${field}`)].join("\n"))
          .join("\n")}`
  return new ApiError(409, "Conflict", `Apply failed with ${text}`, { causes })
}

function formatManager(manager: Manager): string {
  const part = manager.subresource === "" ? "" : ` with subresource "${manager.subresource}"`
  return `"${manager.name}"${part}${manager.operation === "Update" ? ` using ${manager.apiVersion}` : ""}`
}

/** Formats a field path, as in `.spec.ports[port=80,protocol="TCP"].name`. */
function formatFieldPath(path: readonly string[]): string {
  return path
    .map((step) => {
      const rest = step.slice(2)
      if (step.startsWith("f:")) return `.${rest}`
      if (step.startsWith("v:")) return `[=${rest}]`
      const keys = Object.entries(JSON.parse(rest) as Record<string, unknown>)
      return `[${keys.map(([key, value]) => `${key}=${JSON.stringify(value)}`).join(",")}]`
    })
    .join("")
}

function withoutManagedFields(object: KubeObject): KubeObject {
  return { ...object, metadata: omit(object.metadata, "managedFields") }
}

function selectOwnable(fields: FieldSet, write: FieldManagerWrite): FieldSet {
  const metadata = new FieldSet()
  metadata.insert(["f:metadata"])
  let result = fields.difference(metadata)
  for (const path of unowned) result = result.without(path)
  for (const field of write.ignored) result = result.without([`f:${field}`])
  return result
}

/** Returns the key of a field manager's entry in `managedFields`. For server-side apply, the key omits the API version. */
function getManagerKey(name: string, operation: string, write: { apiVersion: string; subresource: string }): string {
  return JSON.stringify([operation, name, operation === "Apply" ? "" : write.apiVersion, write.subresource])
}

function decode(entries: readonly ManagedFieldsEntry[] | undefined): Managers {
  const managers: Managers = new Map()
  for (const entry of entries ?? []) {
    if (entry.operation !== "Apply" && entry.operation !== "Update") continue
    const apiVersion = entry.apiVersion ?? ""
    const subresource = entry.subresource ?? ""
    managers.set(getManagerKey(entry.manager ?? "", entry.operation, { apiVersion, subresource }), {
      name: entry.manager ?? "",
      operation: entry.operation,
      apiVersion,
      subresource,
      fields: FieldSet.fromJson(entry.fieldsV1),
      time: entry.time,
    })
  }
  return managers
}

function encode(managers: Managers): ManagedFieldsEntry[] {
  const getSortKey = (manager: Manager) => [
    manager.operation,
    manager.time ?? "",
    manager.name,
    manager.apiVersion,
    manager.subresource,
  ]
  return [...managers.values()]
    .filter((manager) => !manager.fields.isEmpty)
    .sort((a, b) => (JSON.stringify(getSortKey(a)) < JSON.stringify(getSortKey(b)) ? -1 : 1))
    .map((manager) =>
      omitUndefined({
        manager: manager.name,
        operation: manager.operation,
        apiVersion: manager.apiVersion,
        time: manager.time,
        fieldsType: "FieldsV1",
        fieldsV1: manager.fields.toJson(),
        subresource: manager.subresource || undefined,
      }),
    )
}
