import http from "node:http"
import type { Duplex } from "node:stream"
import type { DrainStatus } from "../../actors/announcer/drain-messages.ts"
import type { ServiceStatus, SpeakerStatus, StatusQuery } from "../../actors/announcer/messages.ts"
import type { CapturedFrames } from "../../actors/capture/messages.ts"
import type { DeadNodesStatus } from "../../actors/dead-nodes/messages.ts"
import { estimateClockOffsetMs, type FetchedHistory } from "../../actors/history/merge.ts"
import type { History } from "../../actors/history/messages.ts"
import type { RoutesReport } from "../../actors/session/messages.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { Observations, ProbeTargets, ProbeName } from "../../diagnosis/observations.ts"
import type { SystemCounters, ActorTreeNode } from "../../supervision/introspection.ts"
import { UserError } from "../../common/user-error.ts"
import { describeSystemError } from "../../common/output.ts"

/**
 * Where to send a daemon's debug requests: a Unix socket path, the host and port of its health server, or a port-forwarded
 * connection. All requests in this file throw a UserError if they fail.
 */
export type DebugEndpoint =
  | string
  | { readonly host: string; readonly port: number; readonly token?: TokenSource }
  | { readonly name: string; readonly connect: () => Promise<Duplex>; readonly token?: TokenSource }

/**
 * Returns the bearer token, if any, that authorizes packet captures and network probes on a speaker. Rejects with a UserError if
 * the user lacks the RBAC permission.
 */
export type TokenSource = () => Promise<string | undefined>

/** The daemon's rate limit has rejected a request (HTTP 429). The request can be retried. */
export class RateLimitError extends UserError {}

/** The daemon has nothing under the requested name (HTTP 404). */
export class NotFoundError extends UserError {}

/** The response of `GET /debug/actors`. */
export interface ActorsResponse {
  /** Troupe's version. */
  readonly version?: string
  readonly counters: SystemCounters
  readonly tree: ActorTreeNode
}

/** Reads a daemon's version, actor tree and counters. */
export const fetchActorTree = (endpoint: DebugEndpoint): Promise<ActorsResponse> =>
  requestJson(endpoint, "GET", "/debug/actors")

/**
 * Fetches a speaker's status. `query` selects which Services to include, and by default none are. Follows pagination. Returns
 * null if the speaker did not answer in time.
 */
export async function fetchSpeakerStatus(
  endpoint: DebugEndpoint,
  query: StatusQuery = { services: "none" },
): Promise<SpeakerStatus | null> {
  const services: ServiceStatus[] = []
  const parameters = new URLSearchParams({ ...query })
  for (;;) {
    const page = await requestJson<SpeakerStatus | null>(endpoint, "GET", `/debug/status?${parameters.toString()}`)
    if (page === null) return null
    services.push(...page.services)
    if (page.continue === undefined) return { ...page, services }
    parameters.set("continue", page.continue)
  }
}

/** Reads the routes of one peer. Returns null if the speaker timed out. */
export const fetchBgpRoutes = (endpoint: DebugEndpoint, peer: string): Promise<RoutesReport | null> =>
  requestJson(endpoint, "GET", `/debug/bgp/routes?peer=${encodeURIComponent(peer)}`)

/**
 * Asks the controller which nodes it considers dead. The response covers `node` and all nodes that are dead or suspected. Returns
 * null if the controller timed out.
 */
export const fetchDeadNodes = (endpoint: DebugEndpoint, node: string): Promise<DeadNodesStatus | null> =>
  requestJson(endpoint, "GET", `/debug/dead-nodes?node=${encodeURIComponent(node)}`)

/**
 * Makes one actor of a daemon crash.
 * @throws {NotFoundError} if it is not running.
 * @throws {UserError} if the daemon forbids it.
 */
export async function killActor(endpoint: DebugEndpoint, path: string): Promise<void> {
  await sendRequest(endpoint, "POST", `/debug/actors/kill?path=${encodeURIComponent(path)}`)
}

/**
 * Drains or undrains a speaker, or reads its drain status. Draining and undraining work only over the speaker's Unix socket.
 * @throws {UserError} if the speaker refuses.
 */
export async function requestDrain(
  endpoint: DebugEndpoint,
  operation: "status" | "drain" | "undo",
  isForced: boolean,
): Promise<DrainStatus> {
  const method = { status: "GET", drain: "POST", undo: "DELETE" }[operation]
  return requestJson(endpoint, method, `/debug/drain${isForced ? "?force=true" : ""}`)
}

/**
 * Requests probes of a Service from a speaker, and returns their results.
 * @throws {UserError} if the speaker refuses or does not respond.
 */
export async function requestProbe(
  endpoint: DebugEndpoint,
  service: string,
  probeNames: readonly ProbeName[],
  targets: ProbeTargets = {},
  signal?: AbortSignal,
): Promise<Observations> {
  const query = new URLSearchParams({ service, probes: probeNames.join() })
  for (const [name, value] of Object.entries(targets)) query.set(name, String(value))
  return requestJson(endpoint, "POST", `/debug/probe?${query.toString()}`, probeTimeoutMs, signal)
}

/** The timeout of a probe request. It is long, because a probe may have to wait for the speaker's ARP rate limit. */
const probeTimeoutMs = 30_000

/**
 * Returns the Ethernet frames that a speaker has captured for `address` since the previous request with the same capture `id`.
 */
export async function fetchCapture(endpoint: DebugEndpoint, id: string, address: string): Promise<CapturedFrames> {
  const query = new URLSearchParams({ id, address })
  return requestJson(endpoint, "POST", `/debug/capture?${query.toString()}`)
}

/** Selects entries of a daemon's history. */
export interface HistoryFetchOptions {
  /** Selects the history entries that mention any of these addresses, Services, nodes or BGPPeers. An empty list selects all. */
  readonly subjects: readonly string[]
  readonly sinceMs?: number
  /** Fetches only the entries after an earlier response. Pass the `next` token of that response. */
  readonly after?: string
  /** How long the daemon waits for a new history entry before it responds without one (long polling). */
  readonly waitSeconds?: number
  readonly signal?: AbortSignal
}

/** Clocks that differ by less are not worth a second request. */
const maxOffsetMs = 1_000

/** Reads a daemon's history. `sinceMs` is on this machine's clock. */
export async function fetchHistory(
  endpoint: DebugEndpoint,
  options: HistoryFetchOptions,
): Promise<FetchedHistory & { readonly history: History }> {
  const fetched = await requestHistory(endpoint, options)
  const aheadMs = estimateClockOffsetMs(fetched.history.nowMs, fetched)
  if (options.sinceMs === undefined || Math.abs(aheadMs) < maxOffsetMs) return fetched
  return requestHistory(endpoint, { ...options, sinceMs: options.sinceMs + aheadMs })
}

async function requestHistory(
  endpoint: DebugEndpoint,
  { subjects, sinceMs, after, waitSeconds = 0, signal }: HistoryFetchOptions,
): Promise<FetchedHistory & { readonly history: History }> {
  const query = new URLSearchParams()
  for (const name of subjects) query.append("subject", name)
  if (sinceMs !== undefined) query.set("since", String(Math.max(0, Math.floor(sinceMs))))
  if (after !== undefined) query.set("after", after)
  if (waitSeconds > 0) query.set("wait", String(waitSeconds))
  const requestedAtMs = Date.now()
  const timeoutMs = defaultTimeoutMs + waitSeconds * 1000
  const body = await sendRequest(endpoint, "GET", `/debug/history?${query.toString()}`, timeoutMs, signal)
  return { requestedAtMs, receivedAtMs: Date.now(), history: JSON.parse(body) as History }
}

const defaultTimeoutMs = 5_000

const requestJson = async <Body>(...request: Parameters<typeof sendRequest>): Promise<Body> =>
  JSON.parse(await sendRequest(...request)) as Body

async function sendRequest(
  at: DebugEndpoint,
  method: string,
  path: string,
  timeoutMs = defaultTimeoutMs,
  signal?: AbortSignal,
): Promise<string> {
  const name = typeof at === "string" ? at : "name" in at ? at.name : `${at.host}:${at.port}`
  const token = method === "POST" && typeof at === "object" ? await at.token?.() : undefined
  const stream = typeof at === "object" && "connect" in at ? await at.connect() : undefined
  stream?.on("error", () => undefined)
  // If there is a port-forward stream, send the request over it. Set no HTTP agent in that case, because an agent would
  // open its own connection.
  const location =
    stream === undefined
      ? { ...(typeof at === "string" ? { socketPath: at } : at), agent: false as const }
      : { createConnection: () => stream, host: "localhost" }
  try {
    const headers = omitUndefined<http.OutgoingHttpHeaders>({
      connection: "close",
      authorization: token ? `Bearer ${token}` : undefined,
    })
    return await readResponse(name, omitUndefined({ ...location, method, path, headers, timeout: timeoutMs, signal }))
  } finally {
    stream?.destroy()
  }
}

function readResponse(name: string, options: http.RequestOptions): Promise<string> {
  return new Promise((resolve, reject) => {
    const fail = (error: Error) => reject(new UserError(`no response from ${name}: ${describeSystemError(error)}`))
    const request = http.request(options, (response) => {
      let body = ""
      response.setEncoding("utf8")
      response.on("data", (chunk: string) => {
        body += chunk
        // A large response may take longer than the timeout, as long as data keeps arriving.
        timer.refresh()
      })
      response.on("error", fail).on("end", () => {
        if (response.statusCode === 200) return resolve(body)
        const message = body.trim() || `HTTP ${response.statusCode}`
        if (response.statusCode === 404) return reject(new NotFoundError(message))
        reject(response.statusCode === 429 ? new RateLimitError(message) : new UserError(message))
      })
    })
    const abort = () => request.destroy(new Error("the request timed out"))
    // The `timeout` option works only on real sockets. A Kubernetes port-forward stream needs this separate timer.
    const timer = setTimeout(abort, options.timeout).unref()
    request.on("timeout", abort).on("error", fail)
    request.on("close", () => clearTimeout(timer))
    request.end()
  })
}
