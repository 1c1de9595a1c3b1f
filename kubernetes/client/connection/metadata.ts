import { asString } from "../../../common/json.ts"
import type { ApiObject, OwnerReference } from "../../objects.ts"

/** Returns `metadata.resourceVersion`, or an empty string. */
export const getResourceVersion = (object: ApiObject | undefined) => asString(object?.metadata?.resourceVersion)
/** Returns `metadata.name`, or an empty string. */
export const getName = (object: ApiObject | undefined) => asString(object?.metadata?.name)
/** Returns `metadata.namespace`, or an empty string. */
export const getNamespace = (object: ApiObject) => asString(object.metadata?.namespace)
/** Returns `metadata.uid`, or an empty string. */
export const getUid = (object: ApiObject | undefined) => asString(object?.metadata?.uid)

/** Returns true if `version` is not older than `minimum`. resourceVersions are increasing decimal numbers (KEP 5504). */
export function isVersionAtLeast(version: string, minimum: string): boolean {
  return version.length === minimum.length ? version >= minimum : version.length > minimum.length
}

/** Returns an object's owner references with `owner` as the only Pod among them. Returns undefined if no change is needed. */
export function withOwnerReference(
  references: readonly OwnerReference[],
  owner: OwnerReference | undefined,
): readonly OwnerReference[] | undefined {
  if (owner === undefined) return undefined
  const pods = references.filter(({ kind }) => kind === "Pod")
  if (pods.length === 1 && pods[0]?.uid === owner.uid) return undefined
  return [...references.filter(({ kind }) => kind !== "Pod"), owner]
}
