import { hash, timingSafeEqual } from "node:crypto"
import { createTokenAuthorizer } from "../../kubernetes/client/access.ts"
import type { ApiServerClient } from "../../kubernetes/client/cluster.ts"
import { speakerDebugTokenAudience } from "../../kubernetes/client/debug-token.ts"
import { readServiceAccountToken } from "../../kubernetes/client/service-account.ts"
import { type HttpHandler, textResponse } from "./serve.ts"

/**
 * Returns a handler that requires a bearer token for POST requests, which start packet captures and network probes. It also
 * accepts the Pod's own token, for commands that are run with `kubectl exec`.
 */
export function createDebugTokenAuthHandler(cluster: ApiServerClient, namespace: string): HttpHandler {
  const review = createTokenAuthorizer({
    cluster,
    audience: speakerDebugTokenAudience,
    user: `system:serviceaccount:${namespace}:default`,
  })
  const hint = `Set TROUPE_TOKEN to the output of: kubectl -n ${namespace} create token default --audience=${speakerDebugTokenAudience}`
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
  const token = readServiceAccountToken()
  const digest = (value: string) => hash("sha256", value, "buffer")
  return token !== undefined && timingSafeEqual(digest(authorization), digest(`Bearer ${token}`))
}
