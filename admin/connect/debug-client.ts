import http from "node:http"
import type { Duplex } from "node:stream"
import type { DrainStatus } from "../../actors/announcer/drain-messages.ts"
import type { ServiceAnnouncementStatus, SpeakerStatus, SpeakerStatusQuery } from "../../actors/announcer/messages.ts"
import type { CapturedFrames } from "../../actors/capture/messages.ts"
import type { DeadNodesStatus } from "../../actors/dead-nodes/messages.ts"
import type { FetchedHistory } from "../../actors/history/merge.ts"
import type { DebugHistoryResponse } from "../../actors/history/messages.ts"
import type { AdvertisedRoutesReport } from "../../actors/session/messages.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { NodeProbeResults, ProbeRequestOptions, ProbeName } from "../../diagnosis/observations.ts"
import type { ActorSystemCounters, ActorTreeNode } from "../../supervision/introspection.ts"
import { UserError } from "../../common/user-error.ts"
import { describeSystemError } from "../../common/output.ts"

/**
 * A daemon's debug socket, its health port, or a forwarded connection to that port. All requests in this file throw a
 * UserError if they fail.
 */
export type DebugEndpoint =
  | string
  | { readonly host: string; readonly port: number; readonly token?: DebugTokenSource }
  | { readonly name: string; readonly connect: () => Promise<Duplex>; readonly token?: DebugTokenSource }

/** Returns the bearer token for capture and probes, if there is one. Rejects with a UserError if the user lacks the right. */
export type DebugTokenSource = () => Promise<string | undefined>

/** The response of `GET /debug/actors`. */
export interface ActorsResponse {
  /** Troupe's version. */
  readonly version?: string
  readonly counters: ActorSystemCounters
  readonly tree: ActorTreeNode
}

/** Reads a daemon's version, actor tree and counters. */
export const fetchActorTree = (at: DebugEndpoint): Promise<ActorsResponse> => requestJson(at, "GET", "/debug/actors")

/**
 * Reads the status of a speaker with all pages of the Services that `query` selects; by default with none. Returns null if
 * the speaker did not answer in time.
 */
export async function fetchSpeakerStatus(
  at: DebugEndpoint,
  query: SpeakerStatusQuery = { services: "none" },
): Promise<SpeakerStatus | null> {
  const services: ServiceAnnouncementStatus[] = []
  const parameters = new URLSearchParams({ ...query })
  for (;;) {
    const page = await requestJson<SpeakerStatus | null>(at, "GET", `/debug/status?${parameters.toString()}`)
    if (page === null) return null
    services.push(...page.services)
    if (page.continue === undefined) return { ...page, services }
    parameters.set("continue", page.continue)
  }
}

/** Reads the routes of one peer. Returns null if the speaker timed out. */
export const fetchBgpRoutes = (at: DebugEndpoint, peer: string): Promise<AdvertisedRoutesReport | null> =>
  requestJson(at, "GET", `/debug/bgp/routes?peer=${encodeURIComponent(peer)}`)

/** Asks the controller whether `node` and the unreachable nodes count as dead. Returns null if the controller timed out. */
export const fetchDeadNodes = (at: DebugEndpoint, node: string): Promise<DeadNodesStatus | null> =>
  requestJson(at, "GET", `/debug/dead-nodes?node=${encodeURIComponent(node)}`)

/**
 * Crashes an actor.
 * @throws {UserError} if it does not exist or the daemon forbids it.
 */
export async function killActor(at: DebugEndpoint, path: string): Promise<void> {
  await sendRequest(at, "POST", `/debug/actors/kill?path=${encodeURIComponent(path)}`)
}

/**
 * Reads or changes the drain state. Changes need the debug socket.
 * @throws {UserError} if the speaker refuses.
 */
export async function requestDrain(
  at: DebugEndpoint,
  operation: "status" | "drain" | "undo",
  isForced: boolean,
): Promise<DrainStatus> {
  const method = { status: "GET", drain: "POST", undo: "DELETE" }[operation]
  return requestJson(at, method, `/debug/drain${isForced ? "?force=true" : ""}`)
}

/**
 * Requests probes of a Service from a speaker, and returns their results.
 * @throws {UserError} if the speaker refuses or does not respond.
 */
export async function requestServiceProbes(
  at: DebugEndpoint,
  service: string,
  probeNames: readonly ProbeName[],
  targets: ProbeRequestOptions = {},
  signal?: AbortSignal,
): Promise<NodeProbeResults> {
  const query = new URLSearchParams({ service, probes: probeNames.join() })
  for (const [name, value] of Object.entries(targets)) query.set(name, String(value))
  return requestJson(at, "POST", `/debug/probe?${query.toString()}`, probeTimeoutMs, signal)
}

/** The timeout of a probe request. It is long, because a probe may have to wait for the speaker's ARP rate limit. */
const probeTimeoutMs = 30_000

/** Returns the frames captured since the last request with the same `id`. */
export async function fetchCapturedFrames(at: DebugEndpoint, id: string, address: string): Promise<CapturedFrames> {
  const query = new URLSearchParams({ id, address })
  return requestJson(at, "POST", `/debug/capture?${query.toString()}`)
}

/** Selects entries of a daemon's history. */
export interface HistoryFetchOptions {
  /** Addresses, Services, nodes or BGPPeers to filter by. An empty list selects all entries. */
  readonly subjects: readonly string[]
  /** Includes the recorded inputs of decisions. */
  readonly includesFacts?: boolean
  readonly sinceMs?: number
  /** The continuation token `next` of an earlier response. */
  readonly after?: string
  /** How long to wait if there is no new entry. */
  readonly waitSeconds?: number
  readonly signal?: AbortSignal
}

/** Reads a daemon's history. */
export async function fetchHistory(
  at: DebugEndpoint,
  { subjects, includesFacts = false, sinceMs, after, waitSeconds = 0, signal }: HistoryFetchOptions,
): Promise<FetchedHistory & { readonly history: DebugHistoryResponse }> {
  const query = new URLSearchParams()
  for (const name of subjects) query.append("subject", name)
  if (includesFacts) query.set("facts", "true")
  if (sinceMs !== undefined) query.set("since", String(Math.max(0, Math.floor(sinceMs))))
  if (after !== undefined) query.set("after", after)
  if (waitSeconds > 0) query.set("wait", String(waitSeconds))
  const requestedAtMs = Date.now()
  const timeoutMs = defaultTimeoutMs + waitSeconds * 1000
  const body = await sendRequest(at, "GET", `/debug/history?${query.toString()}`, timeoutMs, signal)
  return { requestedAtMs, receivedAtMs: Date.now(), history: JSON.parse(body) as DebugHistoryResponse }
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
  const location =
    stream === undefined
      ? { ...(typeof at === "string" ? { socketPath: at } : at), agent: false as const }
      : // An HTTP agent would open its own connection instead of using the forwarded one.
        { createConnection: () => stream, host: "localhost" }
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
    const request = http.request(options, (response) => {
      let body = ""
      response.setEncoding("utf8")
      response.on("data", (chunk: string) => {
        body += chunk
      })
      response.on("end", () => {
        if (response.statusCode === 200) resolve(body)
        else reject(new UserError(body.trim() || `HTTP ${response.statusCode}`))
      })
    })
    const abort = () => request.destroy(new Error("the request timed out"))
    // A forwarded connection is not a socket, so the `timeout` option does not apply to it.
    const timer = setTimeout(abort, options.timeout).unref()
    request.on("timeout", abort).on("response", () => clearTimeout(timer))
    request.on("error", (error) => reject(new UserError(`no response from ${name}: ${describeSystemError(error)}`)))
    request.end()
  })
}
