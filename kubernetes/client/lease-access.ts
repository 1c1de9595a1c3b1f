import { err, ok, type Result } from "../../common/result.ts"
import type { ApiRequest, ApiServerClient } from "./cluster.ts"

/** Whether this controller may get, create and update the Lease. `reason` is the API server's message. */
export type LeasePermission = { readonly isAllowed: true } | { readonly isAllowed: false; readonly reason: string }

/**
 * Checks the rights to get, create and update the Lease by dry runs. An error means that the result is unknown, and the
 * caller should retry.
 */
export async function checkLeasePermission(
  cluster: Pick<ApiServerClient, "request">,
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
    // With 401, the request never reached authorization.
    if (error.kind === "unreachable" || [401, 429].includes(error.status) || error.status >= 500)
      return err(error.message)
    // Other statuses, such as 404, 409 and 422, imply that the request was authorized.
    if (error.status === 403) return ok({ isAllowed: false, reason: error.message })
  }
  return ok({ isAllowed: true })
}
