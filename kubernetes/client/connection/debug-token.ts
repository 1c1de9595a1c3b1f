import { apiGroup } from "../../../common/api-group.ts"
import { err, ok, type Result } from "../../../common/result.ts"
import type { ApiClient } from "./api-client.ts"
import { getObjectAt, asString } from "./json.ts"

/** The audience of the tokens that authorize packet capture and network probes. Only speakers accept this audience. */
export const debugAudience = `${apiGroup}/debug`

/**
 * Requests the ServiceAccount token that the CLI sends to a speaker for packet capture and network probes.
 * The user's own credentials are never sent to a node.
 */
export async function requestDebugToken(
  cluster: Pick<ApiClient, "request">,
  namespace: string,
): Promise<Result<string, string>> {
  // The token is valid for ten minutes, the shortest lifetime that Kubernetes allows.
  const spec = { audiences: [debugAudience], expirationSeconds: 600 }
  const response = await cluster.request({
    verb: "create",
    path: `/api/v1/namespaces/${namespace}/serviceaccounts/default/token`,
    resource: "serviceaccounts/token",
    body: { apiVersion: "authentication.k8s.io/v1", kind: "TokenRequest", spec },
  })
  if (response.ok) return ok(asString(getObjectAt(response.value, "status")["token"]))
  return err(
    `Cannot get the token that authorizes packet capture and probes on the speakers (ServiceAccount ${namespace}/default): ${response.error.message}`,
  )
}
