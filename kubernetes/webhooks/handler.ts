import type { Log } from "../../common/log.ts"
import type { BgpMode } from "../../config/modes.ts"
import type { ApiClient } from "../client/connection/api-client.ts"
import { stringifyExactJson, parseExactJson } from "../../common/exact-json.ts"
import {
  type AdmissionRequest,
  readAdmissionReview,
  readReviewRequest,
  buildAdmissionResponse,
  buildAdmissionError,
} from "./admission-review.ts"
import { convertReview } from "./conversion-review.ts"
import { listExisting } from "./existing.ts"
import { prepareReview, type ReviewResult, type ReviewRequest, reviewAdmission } from "./review.ts"
import { conversionPath, type WebhookRule, webhookRules } from "./rules.ts"

interface WebhookRequestHead {
  readonly method: string
  readonly path: string
  readonly contentType: string
}
interface WebhookRequest extends WebhookRequestHead {
  readonly body: string
}

export interface WebhookResponse {
  readonly status: number
  readonly type: string
  readonly body: string
}

export interface WebhookOptions {
  readonly cluster: ApiClient
  /** The namespace in which Troupe is installed. */
  readonly namespace: string
  /** The BGP backend whose validation rules apply. Default `native`. */
  readonly mode?: BgpMode
  readonly log: Log
}

export interface WebhookHandler {
  /** Checks the method, path and content type before the body is read. Returns an error response if one is wrong. */
  refuseByHead(head: WebhookRequestHead): WebhookResponse | undefined
  /** Handles a request. Returns undefined for an unknown path. Never throws. */
  handle(request: WebhookRequest): Promise<WebhookResponse | undefined>
  counts(): readonly WebhookCount[]
}

interface WebhookCount {
  readonly path: string
  readonly outcome: Outcome
  readonly count: number
}

type Outcome = "allowed" | "denied" | "converted" | "bad-request" | "failed" | "busy"

// The maximum number of webhook requests that are handled at once. Each admission request keeps a full copy of the existing
// configuration in memory.
const maxInFlight = 32

/** Creates the validating webhooks for `metallb.io` objects, and the conversion webhook for BGPPeers. */
export function createWebhookHandler({ cluster, namespace, mode, log }: WebhookOptions): WebhookHandler {
  const rules = new Map(webhookRules.map((rule) => [rule.path, rule]))
  const counted = new Map<string, { readonly path: string; readonly outcome: Outcome; count: number }>()
  let inFlight = 0

  function count(path: string, outcome: Outcome): number {
    const key = `${outcome} ${path}`
    const entry = counted.get(key) ?? { path, outcome, count: 0 }
    counted.set(key, entry)
    return ++entry.count
  }

  async function handle(request: WebhookRequest): Promise<WebhookResponse | undefined> {
    try {
      return await route(request)
    } catch (error) {
      count(request.path, "failed")
      log.error("internal error while handling a webhook request", { webhook: request.path, error })
      return toTextResponse(500, "internal error")
    }
  }

  function refuseRequest(path: string, status: number, message: string): WebhookResponse {
    const times = count(path, status === 503 ? "busy" : "bad-request")
    // Log only the 1st, 10th, 100th refused request and so on. Otherwise, any Pod could flood the log by sending requests.
    if (/^10*$/.test(String(times)))
      log.error("the webhook server refused an HTTP request because the request was invalid or the server was busy", {
        webhook: path,
        error: message,
        times,
      })
    return rules.has(path)
      ? toJsonResponse(status, buildAdmissionError(undefined, status, message))
      : toTextResponse(status, message)
  }

  function refuseByHead({ method, path, contentType }: WebhookRequestHead): WebhookResponse | undefined {
    if (!rules.has(path) && path !== conversionPath) return toTextResponse(404, "not found")
    if (method !== "POST") return refuseRequest(path, 405, "use POST")
    if (contentType.split(";")[0]?.trim().toLowerCase() === "application/json") return undefined
    return refuseRequest(
      path,
      400,
      `contentType=${JSON.stringify(contentType.slice(0, 100))}, expected application/json`,
    )
  }

  async function route(request: WebhookRequest): Promise<WebhookResponse | undefined> {
    const { path, body } = request
    const rule = rules.get(path)
    if (rule === undefined && path !== conversionPath) return undefined
    const early = refuseByHead(request)
    if (early !== undefined) return early
    const refuse = (status: number, message: string) => refuseRequest(path, status, message)
    const parsed = parseExactJson(body)
    if (parsed === undefined) return refuse(400, "the body is not JSON")
    if (rule === undefined) return convert(parsed, refuse)
    const admission = readAdmissionReview(parsed)
    if (!admission.ok) return refuse(400, admission.error)
    if (inFlight >= maxInFlight) return refuse(503, `${maxInFlight} admission reviews are already in progress`)
    inFlight++
    try {
      return toJsonResponse(200, await admit(admission.value, rule))
    } finally {
      inFlight--
    }
  }

  async function admit(admission: AdmissionRequest, rule: WebhookRule) {
    const read = readReviewRequest(admission, rule)
    if (!read.ok) {
      count(rule.path, "bad-request")
      log.error("cannot parse the object in an admission request", {
        webhook: rule.kind.toLowerCase(),
        error: read.error,
      })
      return buildAdmissionError(admission, 400, read.error)
    }
    const verdict = await decide(read.value)
    const { operation, namespace, object } = read.value
    const fields = {
      webhook: rule.kind.toLowerCase(),
      action: operation.toLowerCase(),
      name: object.name,
      namespace,
    }
    count(rule.path, verdict.decision)
    if (verdict.decision === "denied")
      log.error("the validating webhook denied a change to a configuration resource", {
        ...fields,
        error: verdict.text,
      })
    else log.debug("a change to a configuration resource passed validation by the webhook", fields)
    return buildAdmissionResponse(admission, verdict)
  }

  async function decide(request: ReviewRequest): Promise<ReviewResult> {
    const prepared = prepareReview(request, namespace)
    if ("review" in prepared) return prepared.review
    const existing = await listExisting(cluster, namespace, prepared.needed)
    if (!existing.ok) return { decision: "denied", text: existing.error }
    return reviewAdmission(request, existing.value, namespace, mode)
  }

  function convert(parsed: unknown, refuse: (status: number, message: string) => WebhookResponse): WebhookResponse {
    const converted = convertReview(parsed)
    if (!converted.ok) return refuse(400, converted.error)
    const { response, failure } = converted.value
    count(conversionPath, failure === undefined ? "converted" : "failed")
    if (failure !== undefined)
      log.error("cannot convert a BGPPeer to the requested API version", {
        webhook: conversionPath,
        error: failure,
      })
    return toJsonResponse(200, response)
  }

  return { refuseByHead, handle, counts: () => [...counted.values()].map((entry) => ({ ...entry })) }
}

const toJsonResponse = (status: number, value: unknown): WebhookResponse => ({
  status,
  type: "application/json",
  body: stringifyExactJson(value),
})
const toTextResponse = (status: number, message: string): WebhookResponse => ({
  status,
  type: "text/plain; charset=utf-8",
  body: `${message}\n`,
})
