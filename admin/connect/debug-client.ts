import http from "node:http"
import type { Duplex } from "node:stream"
import type { DrainStatus } from "../../actors/announcer/drain-messages.ts"
import type { ServiceStatus, SpeakerStatus, StatusQuery } from "../../actors/announcer/messages.ts"
import type { Captured } from "../../actors/capture/messages.ts"
import type { DeadNodesStatus } from "../../actors/dead-nodes/messages.ts"
import type { FetchedHistory } from "../../actors/history/merge.ts"
import type { History } from "../../actors/history/messages.ts"
import type { RoutesReport } from "../../actors/session/messages.ts"
import type { Observations, ProbeTargets, Question } from "../../diagnosis/observations.ts"
import type { SystemCounters, TreeNode } from "../../supervision/introspection.ts"
import { UserError } from "../../common/user-error.ts"
import { reasonOf } from "../../common/output.ts"

/** Where a daemon answers questions about itself: its debug socket, its health port, or a way to that port. */
export type DebugAt =
  | string
  | { readonly host: string; readonly port: number; readonly token?: TokenSource }
  | { readonly name: string; readonly connect: () => Promise<Duplex>; readonly token?: TokenSource }

/** Returns the bearer token for capture and probes, if there is one. Rejects with a UserError if the user lacks the right. */
export type TokenSource = () => Promise<string | undefined>

export interface ActorsAnswer {
  /** Of Troupe. */
  readonly version?: string
  readonly counters: SystemCounters
  readonly tree: TreeNode
}

export async function actorTree(at: DebugAt): Promise<ActorsAnswer> {
  return JSON.parse(await ask(at, "GET", "/debug/actors")) as ActorsAnswer
}

/**
 * Reads the status of a speaker with all pages of the Services that `query` selects; by default with none. Returns null if
 * the speaker did not answer in time.
 */
export async function speakerStatus(
  at: DebugAt,
  query: StatusQuery = { services: "none" },
): Promise<SpeakerStatus | null> {
  const services: ServiceStatus[] = []
  const parameters = new URLSearchParams({ ...query })
  for (;;) {
    const page = JSON.parse(await ask(at, "GET", `/debug/status?${parameters.toString()}`)) as SpeakerStatus | null
    if (page === null) return null
    services.push(...page.services)
    if (page.continue === undefined) return { ...page, services }
    parameters.set("continue", page.continue)
  }
}

/** Null: the speaker did not answer in time. */
export async function bgpRoutes(at: DebugAt, peer: string): Promise<RoutesReport | null> {
  return JSON.parse(await ask(at, "GET", `/debug/bgp/routes?peer=${encodeURIComponent(peer)}`)) as RoutesReport | null
}

/** What a controller thinks of nodes that do not answer, and of `node`. Null: it did not answer in time. */
export async function deadNodes(at: DebugAt, node: string): Promise<DeadNodesStatus | null> {
  return JSON.parse(
    await ask(at, "GET", `/debug/dead-nodes?node=${encodeURIComponent(node)}`),
  ) as DeadNodesStatus | null
}

/** Throws a UserError with the daemon's own words when there is no such actor or it is not allowed. */
export async function killActor(at: DebugAt, path: string): Promise<void> {
  await ask(at, "POST", `/debug/actors/kill?path=${encodeURIComponent(path)}`)
}

/** Throws a UserError with the speaker's own words when it refuses. Only by its debug socket. */
export async function askDrain(at: DebugAt, what: "status" | "drain" | "undo", force: boolean): Promise<DrainStatus> {
  const method = { status: "GET", drain: "POST", undo: "DELETE" }[what]
  return JSON.parse(await ask(at, method, `/debug/drain${force ? "?force=true" : ""}`)) as DrainStatus
}

/** What a speaker sees of a Service on the network. A UserError when it cannot look. */
export async function probe(
  at: DebugAt,
  service: string,
  questions: readonly Question[],
  targets: ProbeTargets = {},
  signal?: AbortSignal,
): Promise<Observations> {
  const query = new URLSearchParams({ service, ask: questions.join() })
  for (const [name, value] of Object.entries(targets)) query.set(name, String(value))
  return JSON.parse(await ask(at, "POST", `/debug/probe?${query.toString()}`, probeTimeoutMs, signal)) as Observations
}

/** A probe may have to wait for the speaker's ARP rate limit. */
const probeTimeoutMs = 30_000

/** The frames that a node has captured since the last question with the same `id`. */
export async function capture(at: DebugAt, id: string, address: string): Promise<Captured> {
  const query = new URLSearchParams({ id, address })
  return JSON.parse(await ask(at, "POST", `/debug/capture?${query.toString()}`)) as Captured
}

export interface HistoryQuestion {
  readonly about: readonly string[]
  /** Also the facts that decisions were made from. */
  readonly facts?: boolean
  readonly sinceMs?: number
  readonly after?: string
  /** If there is nothing to say: how long to wait for it. */
  readonly waitSeconds?: number
  /** Nobody wants the answer any more. */
  readonly signal?: AbortSignal
}

/** What a daemon has written down. */
export async function history(
  at: DebugAt,
  { about, facts = false, sinceMs, after, waitSeconds = 0, signal }: HistoryQuestion,
): Promise<FetchedHistory & { readonly history: History }> {
  const query = new URLSearchParams()
  for (const name of about) query.append("about", name)
  if (facts) query.set("facts", "true")
  if (sinceMs !== undefined) query.set("since", String(Math.max(0, Math.floor(sinceMs))))
  if (after !== undefined) query.set("after", after)
  if (waitSeconds > 0) query.set("wait", String(waitSeconds))
  const askedMs = Date.now()
  const said = await ask(at, "GET", `/debug/history?${query.toString()}`, silentMs + waitSeconds * 1000, signal)
  return { requestedAtMs: askedMs, receivedAtMs: Date.now(), history: JSON.parse(said) as History }
}

const silentMs = 5_000

async function ask(
  at: DebugAt,
  method: string,
  path: string,
  timeoutMs = silentMs,
  signal?: AbortSignal,
): Promise<string> {
  const name = typeof at === "string" ? at : "name" in at ? at.name : `${at.host}:${at.port}`
  const token = method === "POST" && typeof at === "object" ? await at.token?.() : undefined
  const stream = typeof at === "object" && "connect" in at ? await at.connect() : undefined
  stream?.on("error", () => undefined)
  const where =
    stream === undefined
      ? { ...(typeof at === "string" ? { socketPath: at } : at), agent: false as const }
      : // An agent, even of its own, would make connections by itself.
        { createConnection: () => stream, host: "localhost" }
  try {
    const headers = { connection: "close", ...(token && { authorization: `Bearer ${token}` }) }
    return await answerOf(name, { ...where, method, path, headers, timeout: timeoutMs, ...(signal && { signal }) })
  } finally {
    stream?.destroy()
  }
}

function answerOf(name: string, options: http.RequestOptions): Promise<string> {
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
    const giveUp = () => request.destroy(new Error("it does not answer in time"))
    // A forwarded port is no socket and has no timeout of its own.
    const timer = setTimeout(giveUp, options.timeout).unref()
    request.on("timeout", giveUp).on("response", () => clearTimeout(timer))
    request.on("error", (error) => reject(new UserError(`nobody answers at ${name}: ${reasonOf(error)}`)))
    request.end()
  })
}
