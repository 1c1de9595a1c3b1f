import type { Log } from "../../common/log.ts"
import type { BgpMode } from "../../config/modes.ts"
import type { ApiClient } from "../client/connection/api-client.ts"
import { buildAdmissionError } from "./admission-review.ts"
import { createLister } from "./existing.ts"
import { ReviewQueue } from "./review-queue.ts"
import { conversionPath, webhookRules } from "./rules.ts"

interface WebhookRequestHead {
  readonly method: string
  readonly path: string
  readonly contentType: string
}
interface WebhookRequest extends WebhookRequestHead {
  readonly body: string
  /** The client's address. Clients take turns. */
  readonly source?: string | undefined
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
  /** Returns true while a review is in progress. */
  isBusy(): boolean
  /** Refuses the reviews in progress, and ends their process. */
  stop(): void
}

interface WebhookCount {
  readonly path: string
  readonly outcome: Outcome
  readonly count: number
}

type Outcome = "allowed" | "denied" | "converted" | "bad-request" | "failed" | "busy"

/** Creates the validating webhooks for `metallb.io` objects, and the conversion webhook for BGPPeers. */
export function createWebhookHandler({ cluster, namespace, mode = "native", log }: WebhookOptions): WebhookHandler {
  const rules = new Set(webhookRules.map((rule) => rule.path))
  const counted = new Map<string, { readonly path: string; readonly outcome: Outcome; count: number }>()
  const queue = new ReviewQueue(createLister(cluster, namespace))

  function count(path: string, outcome: Outcome): number {
    const key = `${outcome} ${path}`
    const entry = counted.get(key) ?? { path, outcome, count: 0 }
    counted.set(key, entry)
    return ++entry.count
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
      ? { status, type: "application/json", body: JSON.stringify(buildAdmissionError(undefined, status, message)) }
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

  async function handle(request: WebhookRequest): Promise<WebhookResponse | undefined> {
    const { path, body, source = "" } = request
    if (!rules.has(path) && path !== conversionPath) return undefined
    const early = refuseByHead(request)
    if (early !== undefined) return early
    const outcome = await queue.review(source, { path, body, namespace, mode })
    if (!outcome.ok) {
      const { kind, error } = outcome.error
      if (kind === "busy") return refuseRequest(path, 503, error)
      count(path, "failed")
      log.error("internal error while handling a webhook request", { webhook: path, error })
      return toTextResponse(500, `internal error: ${error}`)
    }
    const answer = outcome.value
    if (answer.kind === "malformed") return refuseRequest(path, 400, answer.error)
    const { kind, fields } = answer
    count(path, kind)
    if (kind === "allowed") log.debug("a change to a configuration resource passed validation by the webhook", fields)
    if (kind === "denied") log.error("the validating webhook denied a change to a configuration resource", fields)
    if (kind === "bad-request") log.error("cannot parse the object in an admission request", fields)
    if (kind === "failed") log.error("cannot convert a BGPPeer to the requested API version", fields)
    return { status: 200, type: "application/json", body: answer.body }
  }

  return {
    refuseByHead,
    handle,
    counts: () => [...counted.values()].map((entry) => ({ ...entry })),
    isBusy: () => queue.isBusy,
    stop: () => queue.stop(),
  }
}

const toTextResponse = (status: number, message: string): WebhookResponse => ({
  status,
  type: "text/plain; charset=utf-8",
  body: `${message}\n`,
})
