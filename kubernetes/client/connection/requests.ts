import { asObjectArray, getObjectAt } from "../../../common/json.ts"
import { ok, type Result } from "../../../common/result.ts"
import type { ListMeta, ObjectOf } from "../../objects.ts"
import type { ApiClient, ApiRequest } from "./api-client.ts"
import type { Collection } from "./collections.ts"
import type { ApiFailure } from "./failure.ts"

export const mergePatch = "application/merge-patch+json"

export interface ObjectRequest<Kind extends string = string> extends Omit<ApiRequest, "path" | "resource"> {
  readonly verb: "get" | "create" | "update" | "patch"
  /** Absent for a new object, whose name is in the body. */
  readonly name?: string | undefined
  readonly subresource?: "status" | "token" | undefined
  readonly body?: ObjectOf<Kind> | undefined
}

export type ObjectResult<Kind extends string = string> = Result<ObjectOf<Kind>, ApiFailure>

/** Reads or writes one object of a collection. The response is trusted to be of the collection's kind. */
export async function requestObject<Kind extends string>(
  cluster: Pick<ApiClient, "request">,
  collection: Collection<Kind>,
  { name, subresource, ...request }: NoInfer<ObjectRequest<Kind>>,
): Promise<ObjectResult<Kind>> {
  const suffix = subresource === undefined ? "" : `/${subresource}`
  const path = name === undefined ? collection.path : `${collection.path}/${name}${suffix}`
  const response = await cluster.request({ ...request, path, resource: collection.resource + suffix })
  return response.ok ? ok(getObjectAt(response.value) as ObjectOf<Kind>) : response
}

/** Lists a collection with its selectors. `next` is the `continue` token of the next page, if `query.limit` has left one. */
export async function requestList<Kind extends string>(
  cluster: Pick<ApiClient, "request">,
  { path, resource, labelSelector, fieldSelector }: Collection<Kind>,
  options: Omit<ApiRequest, "verb" | "path" | "resource"> = {},
): Promise<Result<{ readonly items: readonly ObjectOf<Kind>[]; readonly next: string | undefined }, ApiFailure>> {
  const query = { labelSelector, fieldSelector, ...options.query }
  const response = await cluster.request({ ...options, verb: "list", path, resource, query })
  if (!response.ok) return response
  const { items, metadata } = getObjectAt(response.value) as { items?: ObjectOf<Kind>[] | null; metadata?: ListMeta }
  return ok({ items: asObjectArray(items), next: metadata?.continue || undefined })
}
