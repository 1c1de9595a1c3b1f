// Tokens for capture and probes. A user's own credentials are never sent to a node, and may be a client certificate. So the
// command requests a short-lived token with an audience that only speakers accept.
import { apiGroup } from "../../common/api-group.ts"
import { err, ok, type Result } from "../../common/result.ts"
import type { Cluster } from "./cluster.ts"
import { getObjectAt, asString } from "./json.ts"

/** The audience of tokens for capture and probes. Only speakers accept it. */
export const debugAudience = `${apiGroup}/debug`

/** Requests a token for the namespace's `default` ServiceAccount. It is valid for ten minutes, the minimum of Kubernetes. */
export async function requestDebugToken(
  cluster: Pick<Cluster, "request">,
  namespace: string,
): Promise<Result<string, string>> {
  const spec = { audiences: [debugAudience], expirationSeconds: 600 }
  const response = await cluster.request({
    verb: "create",
    path: `/api/v1/namespaces/${namespace}/serviceaccounts/default/token`,
    resource: "serviceaccounts/token",
    body: { apiVersion: "authentication.k8s.io/v1", kind: "TokenRequest", spec },
  })
  if (response.ok) return ok(asString(getObjectAt(response.value, "status")["token"]))
  return err(`Capture and probes need a token of the ServiceAccount ${namespace}/default: ${response.error.message}`)
}
