import { getObjectAt, asString, asObjectArray } from "../../../common/json.ts"

/** Returns `metadata.resourceVersion`, or an empty string. */
export const getResourceVersion = (object: unknown) => asString(getObjectAt(object, "metadata")["resourceVersion"])
/** Returns `metadata.name`, or an empty string. */
export const getName = (object: unknown) => asString(getObjectAt(object, "metadata")["name"])
/** Returns `metadata.uid`, or an empty string. */
export const getUid = (object: unknown) => asString(getObjectAt(object, "metadata")["uid"])

/** Returns true if `version` is not older than `minimum`. resourceVersions are increasing decimal numbers (KEP 5504). */
export function isVersionAtLeast(version: string, minimum: string): boolean {
  return version.length === minimum.length ? version >= minimum : version.length > minimum.length
}

/** An entry of `metadata.ownerReferences`. */
export interface OwnerReference {
  readonly apiVersion: string
  readonly kind: string
  readonly name: string
  readonly uid: string
}

/** Returns an object's owner references with `owner` as the only Pod among them. Returns undefined if no change is needed. */
export function withOwnerReference(
  currentReferences: unknown,
  owner: OwnerReference | undefined,
): readonly unknown[] | undefined {
  if (owner === undefined) return undefined
  const references = asObjectArray(currentReferences)
  const pods = references.filter(({ kind }) => kind === "Pod")
  if (pods.length === 1 && pods[0]?.["uid"] === owner.uid) return undefined
  return [...references.filter(({ kind }) => kind !== "Pod"), owner]
}
