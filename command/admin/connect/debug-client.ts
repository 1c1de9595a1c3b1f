import http from "node:http"
import type { Duplex } from "node:stream"
import type { DrainStatus } from "../../../actors/announcer/drain-messages.ts"
import type { KeyedVerdict, ServiceStatus, SpeakerStatus, StatusQuery } from "../../../actors/announcer/messages.ts"
import type { CapturedFrames } from "../../../actors/capture/messages.ts"
import type { DeadNodesStatus } from "../../../actors/dead-nodes/messages.ts"
import { parseHistoryEntry } from "../../../actors/history/entry.ts"
import { estimateClockOffsetMs, type FetchedHistory } from "../../../actors/history/merge.ts"
import type { History } from "../../../actors/history/messages.ts"
import type { RoutesReport } from "../../../actors/session/messages.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { findLayer2Leader } from "../../../decisions/announcement/layer2.ts"
import type { Observations, ProbeTargets, ProbeName } from "../../../diagnosis/observations.ts"
import { UserError } from "../../../common/user-error.ts"
import { describeSystemError } from "../../../common/output.ts"
import { parseJson } from "../../../common/json.ts"
import { toSingleLine, truncateText } from "../../../common/plain-text.ts"
import { type AnyShape, exactly, findMismatch, union } from "../../../common/shape.ts"
import { type ActorsResponse, actorsResponse, capturedFrames, deadNodesStatus, history } from "./replies/daemon.ts"
import { observations } from "./replies/observations.ts"
import { routesReport } from "./replies/sessions.ts"
import { drainStatus, speakerStatus } from "./replies/status.ts"

/**
 * Where to send a daemon's debug requests: a Unix socket path, the host and port of its health server, or a port-forwarded
 * connection. All requests in this file throw a UserError if they fail. A node may be hostile, so each reply is checked
 * against its shape in `replies/`, and limited in size and time.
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

/** Reads a daemon's version, actor tree and counters. */
export const fetchActorTree = (endpoint: DebugEndpoint): Promise<ActorsResponse> =>
  requestJson(actorsResponse, endpoint, "GET", "/debug/actors")

/** Reads a daemon's version. A daemon that knows the parameter sends only the top two levels of its tree. */
export const fetchRootActors = (endpoint: DebugEndpoint): Promise<ActorsResponse> =>
  requestJson(actorsResponse, endpoint, "GET", "/debug/actors?roots")

/**
 * Fetches a speaker's status. `query` selects which Services to include, and by default none are. Follows pagination. Returns
 * null if the speaker did not answer in time.
 * @param node If not empty, the status must be that of this node.
 * @param known The verdicts that other speakers have sent, by their JSON. Most speakers agree, and then share one object.
 */
export async function fetchSpeakerStatus(
  endpoint: DebugEndpoint,
  query: StatusQuery = { services: "none" },
  node = "",
  known = new Map<string, KeyedVerdict>(),
): Promise<SpeakerStatus | null> {
  const services: ServiceStatus[] = []
  const verdicts: KeyedVerdict[] = []
  const routed: string[] = []
  const parameters = new URLSearchParams({ ...query })
  const budget = createBudget(maxStatusMs)
  const skipped = new Set<string>()
  const shape = orNull(node === "" ? speakerStatus : { ...speakerStatus, node: exactly(node) })
  const maxPages = query.services === "none" || query.service !== undefined ? 1 : maxStatusPages

  for (let pages = 0; pages < maxPages; pages++) {
    const path = `/debug/status?${parameters.toString()}`
    const page = await requestJson<SpeakerStatus | null>(shape, endpoint, "GET", path, { budget, skipped })
    if (page === null) return null
    // A speaker of release 0.1 answers the query for verdicts with whole Services.
    const listed = page.verdicts ?? page.services
    if (query.services === "verdicts") verdicts.push(...listed.map((one) => share(one, known)))
    else services.push(...page.services)
    routed.push(...(page.routed ?? []))
    if (page.continue === undefined)
      return {
        ...page,
        services,
        ...(query.services === "verdicts" && { verdicts }),
        ...(routed.length > 0 && { routed }),
        ...(skipped.size > 0 && { skipped: [...skipped] }),
      }
    if (listed.length + (page.routed?.length ?? 0) === 0 || page.continue <= (parameters.get("continue") ?? "")) break
    parameters.set("continue", page.continue)
  }
  throw buildBadReply(endpoint, "its pages do not end")
}

function share({ key, additional, verdict }: KeyedVerdict, known: Map<string, KeyedVerdict>): KeyedVerdict {
  const own = { key, ...(additional && { additional }), verdict }
  // An election lists the speaker's own node, so hardly another speaker has the same.
  if (verdict.decision.kind === "considered" && findLayer2Leader(verdict.decision.layer2) !== undefined) return own
  const json = JSON.stringify(own)
  if (!known.has(json)) known.set(json, own)
  return known.get(json) ?? own
}

/** A full page has 48 kB, so an honest speaker reaches `maxReplyBytes` first. */
const maxStatusPages = 1_500
const maxStatusMs = 120_000

const orNull = (shape: AnyShape) => union((value) => (value === null ? exactly(null) : shape))

/** Reads the routes of one peer. Returns null if the speaker timed out. */
export const fetchBgpRoutes = (endpoint: DebugEndpoint, peer: string): Promise<RoutesReport | null> =>
  requestJson(orNull(routesReport), endpoint, "GET", `/debug/bgp/routes?peer=${encodeURIComponent(peer)}`)

/**
 * Asks the controller which nodes it considers dead. The response covers `node` and all nodes that are dead or suspected. Returns
 * null if the controller timed out.
 */
export const fetchDeadNodes = (endpoint: DebugEndpoint, node: string): Promise<DeadNodesStatus | null> =>
  requestJson(orNull(deadNodesStatus), endpoint, "GET", `/debug/dead-nodes?node=${encodeURIComponent(node)}`)

/**
 * Makes one actor of a daemon crash.
 * @throws {NotFoundError} if it is not running.
 * @throws {UserError} if the daemon forbids it.
 */
export async function killActor(endpoint: DebugEndpoint, path: string): Promise<void> {
  await sendRequest(endpoint, "POST", `/debug/actors/kill?path=${encodeURIComponent(path)}`)
}

/** Returns the metrics in Prometheus' text format. */
export const fetchMetrics = (socketPath: string): Promise<string> => sendRequest(socketPath, "GET", "/metrics")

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
  return requestJson(drainStatus, endpoint, method, `/debug/drain${isForced ? "?force=true" : ""}`)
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
  return requestJson(observations, endpoint, "POST", `/debug/probe?${query.toString()}`, {
    timeoutMs: probeTimeoutMs,
    signal,
  })
}

/** The timeout of a probe request. It is long, because a probe may have to wait for the speaker's ARP rate limit. */
const probeTimeoutMs = 30_000

/**
 * Returns the Ethernet frames that a speaker has captured for `address` since the previous request with the same capture `id`.
 */
export async function fetchCapture(endpoint: DebugEndpoint, id: string, address: string): Promise<CapturedFrames> {
  const query = new URLSearchParams({ id, address })
  return requestJson(capturedFrames, endpoint, "POST", `/debug/capture?${query.toString()}`)
}

/** Selects entries of a daemon's history. */
export interface HistoryFetchOptions {
  /** Selects the history entries that mention any of these addresses, Services, nodes or BGPPeers. An empty list selects all. */
  readonly subjects: readonly string[]
  readonly sinceMs?: number
  /** If true, `sinceMs` spares the entries from which a speaker's state follows. */
  readonly hasState?: boolean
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
  { subjects, sinceMs, hasState, after, waitSeconds = 0, signal }: HistoryFetchOptions,
): Promise<FetchedHistory & { readonly history: History }> {
  const query = new URLSearchParams()
  for (const name of subjects) query.append("subject", name)
  if (sinceMs !== undefined) query.set("since", String(Math.max(0, Math.floor(sinceMs))))
  if (hasState) query.set("state", "")
  if (after !== undefined) query.set("after", after)
  if (waitSeconds > 0) query.set("wait", String(waitSeconds))
  const requestedAtMs = Date.now()
  const timeoutMs = defaultTimeoutMs + waitSeconds * 1000
  const path = `/debug/history?${query.toString()}`
  const reply = await requestJson<History>(history, endpoint, "GET", path, { timeoutMs, signal })
  // A newer daemon may record types of entries that this command does not know.
  const entries = reply.entries.filter((entry) => parseHistoryEntry(entry) !== undefined)
  return { requestedAtMs, receivedAtMs: Date.now(), history: { ...reply, entries } }
}

const defaultTimeoutMs = 5_000
/** How long a reply may keep arriving after its timeout. */
const maxTransferMs = 25_000
const maxReplyBytes = 64 * 2 ** 20

/** What remains for a reply, over all its pages. */
interface Budget {
  bytes: number
  readonly untilMs: number
}

const createBudget = (ms: number): Budget => ({ bytes: maxReplyBytes, untilMs: performance.now() + ms })

interface RequestLimits {
  /** The longest silence. */
  readonly timeoutMs?: number
  readonly signal?: AbortSignal | undefined
  readonly budget?: Budget
  /** Receives the names of the fields that are left out, because they hold words of a newer version. */
  readonly skipped?: Set<string>
}

const describeEndpoint = (at: DebugEndpoint): string =>
  typeof at === "string" ? at : "name" in at ? at.name : `${at.host}:${at.port}`

const buildBadReply = (at: DebugEndpoint, problem: string): UserError =>
  new UserError(`cannot use the reply of ${describeEndpoint(at)}: ${problem}`)

async function requestJson<Body>(shape: AnyShape, ...request: Parameters<typeof sendRequest>): Promise<Body> {
  const body = parseJson(await sendRequest(...request))
  const { skipped = new Set<string>() } = request[3] ?? {}
  const mismatch = body === undefined ? " is not JSON" : findMismatch(shape, body, { depth: 0, skipped })
  if (mismatch === undefined) return body as Body
  throw buildBadReply(request[0], mismatch.startsWith(".") ? mismatch.slice(1) : `it${mismatch}`)
}

async function sendRequest(
  at: DebugEndpoint,
  method: string,
  path: string,
  { timeoutMs = defaultTimeoutMs, signal, budget = createBudget(Infinity) }: RequestLimits = {},
): Promise<string> {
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
    return await readResponse(
      at,
      budget,
      omitUndefined({ ...location, method, path, headers, timeout: timeoutMs, signal }),
    )
  } finally {
    stream?.destroy()
  }
}

function readResponse(at: DebugEndpoint, budget: Budget, options: http.RequestOptions): Promise<string> {
  const name = describeEndpoint(at)
  const untilMs = Math.min(budget.untilMs, performance.now() + (options.timeout ?? 0) + maxTransferMs)

  return new Promise((resolve, reject) => {
    const fail = (error: Error) => reject(new UserError(`no response from ${name}: ${describeSystemError(error)}`))
    const request = http.request(options, (response) => {
      let body = ""
      response.setEncoding("utf8")
      response.on("data", (chunk: string) => {
        body += chunk
        budget.bytes -= chunk.length
        // A large response may take longer than the timeout, as long as data keeps arriving.
        timer.refresh()
        if (budget.bytes >= 0 && performance.now() < untilMs) return
        reject(buildBadReply(at, budget.bytes < 0 ? `it exceeds ${maxReplyBytes / 2 ** 20} MiB` : "it does not end"))
        request.destroy()
      })

      response.on("error", fail).on("end", () => {
        if (response.statusCode === 200) return resolve(body)
        const message = toSingleLine(truncateText(body.trim(), 1_000)) || `HTTP ${response.statusCode}`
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
