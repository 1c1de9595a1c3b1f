import { createHash } from "node:crypto"
import type { ApiClient } from "./api-client.ts"
import type { ApiFailure } from "./failure.ts"
import { asString, asStringArray } from "../../../common/json.ts"
import { systemTime, type Time } from "./time.ts"
import { defineCollection } from "./collections.ts"
import { requestObject } from "./requests.ts"

/** The result of an authorization check. `text` is safe to send to the client. */
type AccessResult =
  | { readonly kind: "allowed"; readonly user: string }
  | { readonly kind: "unauthenticated" | "forbidden"; readonly text: string }
  /** The token could not be checked. `reason` may reveal cluster details, so log it but do not send it to the client. */
  | { readonly kind: "unavailable"; readonly text: string; readonly reason: string }

/** Specifies who is authorized: either every user whom RBAC allows to `get` a URL path such as `/metrics`, or one named user. */
export type AccessOptions = {
  readonly cluster: ApiClient
  readonly time?: Time
} & (
  | { readonly nonResourceURL: string }
  /** Authorizes only this user, and only with a token that was issued for this audience. */
  | { readonly user: string; readonly audience: string }
)

/** Authorizes HTTP requests by their bearer token. */
export interface AccessCheck {
  /** Checks the value of an `Authorization` header, which may be empty. */
  check(authorization: string): Promise<AccessResult>
  counts(): AccessCounts
}

interface AccessCounts {
  /** The number of token checks that were not answered from the cache and needed a TokenReview request. */
  readonly reviews: number
  readonly remembered: number
  readonly refusedAsBusy: number
  /** Current number of cached credentials. */
  readonly entries: number
}

const allowedMs = 60_000
// How long a denial is cached. The time is short, so that a newly granted role takes effect quickly.
const refusedMs = 10_000
const maxEntries = 1000
const maxInFlight = 8
const maxTokenLength = 16_384
const timeoutMs = 5_000
const tokenReviews = defineCollection("authentication.k8s.io/v1", "tokenreviews", "TokenReview")
const accessReviews = defineCollection("authorization.k8s.io/v1", "subjectaccessreviews", "SubjectAccessReview")

/**
 * Creates an authorizer that uses TokenReview and SubjectAccessReview. It caches an approval for a minute and a denial for ten
 * seconds. A flood of invalid tokens can delay new clients, but not previously authorized ones.
 */
export function createAccessCheck({ cluster, time = systemTime, ...rule }: AccessOptions): AccessCheck {
  const cache = new Map<string, { readonly access: AccessResult; readonly untilMs: number }>()
  const inFlight = new Map<string, Promise<AccessResult>>()
  let newClientReviews = 0
  const counts = { reviews: 0, remembered: 0, refusedAsBusy: 0 }

  async function check(authorization: string): Promise<AccessResult> {
    const token = /^Bearer +(\S+) *$/i.exec(authorization)?.[1]
    if (token === undefined || token.length > maxTokenLength) {
      return { kind: "unauthenticated", text: "Unauthorized: the request has no bearer token" }
    }

    const key = createHash("sha256").update(token).digest("base64")
    const known = cache.get(key)
    if (known !== undefined && known.untilMs > time.monotonicMs()) {
      counts.remembered++
      return known.access
    }
    const pending = inFlight.get(key)
    if (pending !== undefined) return pending

    const isNew = known?.access.kind !== "allowed"
    if (isNew && newClientReviews >= maxInFlight) {
      counts.refusedAsBusy++
      const reason = `the limit of ${maxInFlight} concurrent TokenReview requests for new clients is reached`
      return {
        kind: "unavailable",
        text: "Authentication failed: the server is busy verifying other tokens. Try again later",
        reason,
      }
    }

    counts.reviews++
    if (isNew) newClientReviews++
    const reviewing = review(token)
    inFlight.set(key, reviewing)
    try {
      const access = await reviewing
      cacheResult(key, access)
      return access
    } finally {
      inFlight.delete(key)
      if (isNew) newClientReviews--
    }
  }

  function cacheResult(key: string, access: AccessResult): void {
    if (access.kind === "unavailable") return
    cache.delete(key)
    const forMs = access.kind === "allowed" ? allowedMs : refusedMs
    cache.set(key, { access, untilMs: time.monotonicMs() + forMs })
    if (cache.size <= maxEntries) return
    const [oldest] = cache.keys()
    const [refused = oldest] = cache
      .entries()
      .flatMap(([hash, { access }]) => (access.kind === "allowed" ? [] : [hash]))
    if (refused !== undefined) cache.delete(refused)
  }

  async function review(token: string): Promise<AccessResult> {
    const reviewed = await requestObject(cluster, tokenReviews, {
      verb: "create",
      timeoutMs,
      body: {
        apiVersion: "authentication.k8s.io/v1",
        kind: "TokenReview",
        spec: "audience" in rule ? { token, audiences: [rule.audience] } : { token },
      },
    })
    if (!reviewed.ok) return toUnavailableResult("Authentication", reviewed.error)

    const { user, authenticated, audiences } = reviewed.value.status ?? {}
    const name = asString(user?.username)
    if (authenticated !== true || name === "") {
      return { kind: "unauthenticated", text: "Unauthorized: the API server does not accept the bearer token" }
    }

    if ("audience" in rule) {
      const isAllowed = name === rule.user && asStringArray(audiences).includes(rule.audience)
      return isAllowed
        ? { kind: "allowed", user: name }
        : { kind: "forbidden", text: `Authorization denied for user ${name}` }
    }

    const { nonResourceURL } = rule
    const authorized = await requestObject(cluster, accessReviews, {
      verb: "create",
      timeoutMs,
      body: {
        apiVersion: "authorization.k8s.io/v1",
        kind: "SubjectAccessReview",
        spec: {
          user: name,
          groups: user?.groups ?? [],
          uid: user?.uid || undefined,
          extra: user?.extra,
          nonResourceAttributes: { path: nonResourceURL, verb: "get" },
        },
      },
    })

    if (!authorized.ok) return toUnavailableResult(`Authorization for user ${name}`, authorized.error)
    if (authorized.value.status?.allowed === true) return { kind: "allowed", user: name }
    return {
      kind: "forbidden",
      text: `Authorization denied for user ${name}: RBAC does not allow GET ${nonResourceURL}`,
    }
  }

  return { check, counts: () => ({ ...counts, entries: cache.size }) }
}

// Keep the API server's error message, because it reveals causes such as a missing RBAC permission to create TokenReviews.
const toUnavailableResult = (description: string, { message }: ApiFailure): AccessResult => ({
  kind: "unavailable",
  text: `${description} failed`,
  reason: message,
})
