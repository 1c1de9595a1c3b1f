import { err, ok, type Result } from "../../../common/result.ts"
import type { ApiRequest, ApiClient } from "../connection/api-client.ts"

/** Whether this controller may get, create and update the Lease. `reason` is the API server's message. */
export type LeasePermission = { readonly isAllowed: true } | { readonly isAllowed: false; readonly reason: string }

/**
 * Uses dry-run requests to check whether RBAC allows getting, creating and updating the Lease. If it returns an error, the answer
 * is unknown and the caller should retry.
 */
export async function checkLeasePermission(
  cluster: Pick<ApiClient, "request">,
  { namespace, name }: { readonly namespace: string; readonly name: string },
  signal: AbortSignal,
): Promise<Result<LeasePermission, string>> {
  const collection = `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`
  const body = { apiVersion: "coordination.k8s.io/v1", kind: "Lease", metadata: { name, namespace }, spec: {} }
  const query = { dryRun: "All" }
  const attempts: readonly Pick<ApiRequest, "verb" | "path" | "query" | "body">[] = [
    { verb: "get", path: `${collection}/${name}` },
    { verb: "create", path: collection, query, body },
    { verb: "update", path: `${collection}/${name}`, query, body },
  ]
  for (const attempt of attempts) {
    const response = await cluster.request({ ...attempt, resource: "leases", signal })
    if (response.ok) continue
    const { error } = response
    // These errors do not show whether RBAC allows the request. With 401, for example, authentication failed before RBAC was
    // checked.
    if (error.kind === "unreachable" || [401, 429].includes(error.status) || error.status >= 500)
      return err(error.message)
    // Only 403 means that permission is missing. Errors such as 404, 409 and 422 occur after the request was authorized.
    if (error.status === 403) return ok({ isAllowed: false, reason: error.message })
  }
  return ok({ isAllowed: true })
}
