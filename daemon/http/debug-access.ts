import { hash, timingSafeEqual } from "node:crypto"
import { createAccessCheck } from "../../kubernetes/client/connection/access.ts"
import type { ApiClient } from "../../kubernetes/client/connection/api-client.ts"
import { debugAccount, debugAudience } from "../../kubernetes/client/connection/debug-token.ts"
import { readPodToken } from "../../kubernetes/client/connection/service-account.ts"
import { type HttpHandler, textResponse } from "./serve.ts"

/**
 * Returns a handler that requires a bearer token for POST requests, which start packet captures and network probes. It also
 * accepts the Pod's own token, for commands that are run with `kubectl exec`.
 */
export function requireDebugToken(cluster: ApiClient, namespace: string): HttpHandler {
  const check = requireToken(cluster, namespace, debugAccount)
  return (request) =>
    request.method !== "POST" || isPodToken(request.header("authorization")) ? undefined : check(request)
}

/** Returns a handler that refuses every request without a debug token of this ServiceAccount. */
export function requireToken(cluster: ApiClient, namespace: string, account: string): HttpHandler {
  const review = createAccessCheck({
    cluster,
    audience: debugAudience,
    user: `system:serviceaccount:${namespace}:${account}`,
  })
  const hint = `Set TROUPE_TOKEN to the output of: kubectl -n ${namespace} create token ${account} --audience=${debugAudience}`
  return async ({ header }) => {
    const access = await review.check(header("authorization"))
    if (access.kind === "allowed") return undefined
    if (access.kind === "unavailable")
      return textResponse(`The daemon cannot verify the request's bearer token: ${access.reason}`, 503)
    return textResponse(`${access.text}. ${hint}`, access.kind === "forbidden" ? 403 : 401)
  }
}

function isPodToken(authorization: string): boolean {
  const token = readPodToken()
  const digest = (value: string) => hash("sha256", value, "buffer")
  return token !== undefined && timingSafeEqual(digest(authorization), digest(`Bearer ${token}`))
}
