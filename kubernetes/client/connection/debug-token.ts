import { apiGroup } from "../../../common/api-group.ts"
import { err, ok, type Result } from "../../../common/result.ts"
import type { ApiClient } from "./api-client.ts"
import type { ObjectOf } from "../../objects.ts"
import { defineCollection } from "./collections.ts"
import { requestObject } from "./requests.ts"

/** The audience of the tokens for debug requests. Only the daemons accept it. */
export const debugAudience = `${apiGroup}/debug`

/** The ServiceAccount whose tokens authorize packet capture and network probes. */
export const debugAccount = "default"
/** The ServiceAccount whose tokens authorize crashing an actor. */
export const chaosAccount = "troupe-chaos"

/**
 * Requests the ServiceAccount token that the CLI sends to a daemon.
 * The user's own credentials are never sent to a node.
 */
export async function requestDebugToken(
  cluster: Pick<ApiClient, "request">,
  namespace: string,
  account: string,
): Promise<Result<string, string>> {
  // The token is valid for ten minutes, the shortest lifetime that Kubernetes allows.
  const spec: ObjectOf<"TokenRequest">["spec"] = { audiences: [debugAudience], expirationSeconds: 600 }
  const tokens = defineCollection("v1", "serviceaccounts", "TokenRequest", namespace)
  const response = await requestObject(cluster, tokens, {
    verb: "create",
    name: account,
    subresource: "token",
    body: { apiVersion: "authentication.k8s.io/v1", kind: "TokenRequest", spec },
  })
  if (response.ok) return ok(response.value.status?.token ?? "")
  const purpose =
    account === chaosAccount
      ? "kills. The chart value chaos.enabled=true creates it, and the Role troupe-chaos grants it"
      : "packet capture and probes on the speakers"
  return err(
    `Cannot get the token that authorizes ${purpose} (ServiceAccount ${namespace}/${account}): ${response.error.message}`,
  )
}
