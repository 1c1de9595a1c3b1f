import { hash, timingSafeEqual } from "node:crypto"
import { createAccessCheck } from "../../kubernetes/client/connection/access.ts"
import type { ApiClient } from "../../kubernetes/client/connection/api-client.ts"
import { debugAudience } from "../../kubernetes/client/connection/debug-token.ts"
import { readPodToken } from "../../kubernetes/client/connection/service-account.ts"
import { type HttpHandler, textResponse } from "./serve.ts"

/**
 * Returns a handler that requires a bearer token for POST requests, which start packet captures and network probes. It also
 * accepts the Pod's own token, for commands that are run with `kubectl exec`.
 */
export function requireDebugToken(cluster: ApiClient, namespace: string): HttpHandler {
  const review = createAccessCheck({
    cluster,
    audience: debugAudience,
    user: `system:serviceaccount:${namespace}:default`,
  })
  const hint = `Set TROUPE_TOKEN to the output of: kubectl -n ${namespace} create token default --audience=${debugAudience}`
  return async ({ method, header }) => {
    const authorization = header("authorization")
    if (method !== "POST" || isPodToken(authorization)) return undefined
    const access = await review.check(authorization)
    if (access.kind === "allowed") return undefined
    if (access.kind === "unavailable")
      return textResponse(`The speaker cannot verify the request's bearer token: ${access.reason}`, 503)
    return textResponse(`${access.text}. ${hint}`, access.kind === "forbidden" ? 403 : 401)
  }
}

function isPodToken(authorization: string): boolean {
  const token = readPodToken()
  const digest = (value: string) => hash("sha256", value, "buffer")
  return token !== undefined && timingSafeEqual(digest(authorization), digest(`Bearer ${token}`))
}
