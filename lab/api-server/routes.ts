import type { ServedKind } from "./kinds/kind.ts"
import type { KindRegistry } from "./registry.ts"
import { ApiError, methodNotAllowedError } from "./status.ts"
import { servedSubresources } from "./subresources.ts"

export interface ResourcePath {
  readonly kind: ServedKind
  readonly namespace: string
  /** The object's name. Empty for a request on the collection. */
  readonly name: string
  readonly subresource: string
}

/** An unknown path. The response is plain text, as from kube-apiserver. */
export class PageNotFoundError extends Error {}

/**
 * Resolves an `/api/…` or `/apis/…` path.
 * @throws {PageNotFoundError} for an unknown path.
 * @throws {ApiError} for an unknown or unsupported resource of a known group.
 */
export function resolveResourcePath(registry: KindRegistry, path: readonly string[]): ResourcePath {
  const isCore = path[0] === "api"
  const [group, version, rest] = isCore
    ? ["", path[1] ?? "", path.slice(2)]
    : [path[1] ?? "", path[2] ?? "", path.slice(3)]
  let namespace = ""
  let parts = rest
  // The paths `/namespaces/x` and `/namespaces/x/status` address the Namespace itself, unlike `/namespaces/x/services`.
  const isNamespaceItself =
    parts.length <= 2 || (parts.length === 3 && (parts[2] === "status" || parts[2] === "finalize"))
  if (parts[0] === "namespaces" && parts.length > 1 && !(isNamespaceItself && group === "")) {
    namespace = parts[1] ?? ""
    parts = parts.slice(2)
  }
  const [resource = "", name = "", subresource = "", ...more] = parts
  const kind = registry.find(group, version, resource)
  const isMisplaced = kind !== undefined && (more.length > 0 || (!kind.isNamespaced && namespace !== ""))
  if (kind === undefined || isMisplaced) {
    const isBuiltinGroup = registry.kinds.some((known) => known.group === group && !known.isCustom)
    if (!isBuiltinGroup || resource === "") throw new PageNotFoundError()
    throw new ApiError(404, "NotFound", "the server could not find the requested resource", {})
  }
  if (kind.isNamespaced && namespace === "" && name !== "") throw new PageNotFoundError()
  if (subresource !== "" && !(servedSubresources.has(subresource) && kind.subresources.includes(subresource))) {
    if (kind.subresources.includes(subresource)) throw methodNotAllowedError()
    throw new ApiError(404, "NotFound", "the server could not find the requested resource", {})
  }
  return { kind, namespace, name, subresource }
}
