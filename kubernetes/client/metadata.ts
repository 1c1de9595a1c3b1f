import { isObject, type JsonObject, listOf, objectAt, textOf } from "./json.ts"

/** Returns `metadata.resourceVersion`, or an empty string. */
export const versionOf = (object: JsonObject) => textOf(objectAt(object, "metadata")["resourceVersion"])
/** Returns `metadata.uid`, or an empty string. */
export const uidOf = (object: JsonObject) => textOf(objectAt(object, "metadata")["uid"])

/** Compares two resourceVersions of one resource, which are increasing decimal numbers (KEP 5504). */
export function isAtLeast(version: string, other: string): boolean {
  return version.length === other.length ? version >= other : version.length > other.length
}

export interface OwnerReference {
  readonly apiVersion: string
  readonly kind: string
  readonly name: string
  readonly uid: string
}

/** Returns the owner references with `owner` as the only Pod, or undefined if no change is needed. */
export function ownedBy(present: unknown, owner: OwnerReference | undefined): readonly unknown[] | undefined {
  if (owner === undefined) return undefined
  const references = listOf(present).filter(isObject)
  const pods = references.filter(({ kind }) => kind === "Pod")
  if (pods.length === 1 && pods[0]?.["uid"] === owner.uid) return undefined
  return [...references.filter(({ kind }) => kind !== "Pod"), owner]
}
