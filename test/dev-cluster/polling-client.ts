import { createSocket } from "node:dgram"
import { request } from "node:http"
import https from "node:https"
import { text } from "node:stream/consumers"
import { setTimeout } from "node:timers/promises"
import { fileURLToPath } from "node:url"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { forkInNamespace, killAndWait } from "./process.ts"

/** One request: when it was sent, and how it ended. */
export interface HttpPollResult {
  /** The time at which the request was sent, on the `performance.now()` clock of the process that started the client. */
  readonly atMs: number
  /** How long it took. */
  readonly ms?: number
  readonly answer?: string
  readonly error?: string
  /** The TCP source port. It is set only for a failed request. */
  readonly sourcePort?: number
  /** The error of the first attempt, if the request was retried. */
  readonly firstError?: string
}

type AttemptResult = Pick<HttpPollResult, "answer" | "error" | "sourcePort">

export interface PollingClient {
  /** All completed requests, in order of completion. */
  readonly results: readonly HttpPollResult[]
  failed(): readonly HttpPollResult[]
  /** Returns a line such as `189 requests to 192.0.2.200, 0 failed, 1 retried`. */
  summary(): string
  stop(): Promise<void>
}

const everyMs = 100
const timeoutMs = 2_000
/** The errors after which an HTTP request is retried once. */
const retriedErrors = [
  // The address moved to another node, which does not know the open connection. Browsers also retry in this case.
  "ECONNRESET",
  // Retry this error, because it occurs briefly while kube-proxy rewrites a node's rules.
  // With one rewrite per second, 1 in 5,000 connections fails.
  "EHOSTUNREACH",
]

/** How many source ports a client cycles through. A port is reused after 200 s, when conntrack (120 s) has forgotten it. */
const portsPerClient = 2_000
let clientCount = 0

/** Returns the first source port of a new client. All ports are below the kernel's ephemeral range, which starts at 32768. */
const allocateSourcePorts = (): number => 10_000 + (clientCount++ % 10) * portsPerClient

/** Starts a client in a network namespace. The client sends ten requests a second, each on a new connection. */
export function startPollingClient(
  networkNamespace: string,
  serviceIp: string,
  /** `sequential` avoids recently used source ports. `ephemeral` lets the kernel choose them, as for an ordinary client. */
  sourcePorts: "sequential" | "ephemeral" = "sequential",
  /** `api` reads an object from an API server, as an anonymous user. */
  protocol: "http" | "udp" | "api" = "http",
  /** The source address of the requests. With `x.y.*.*`, each request has another. */
  from = "",
): PollingClient {
  const results: HttpPollResult[] = []
  // Give the client its own range of source ports.
  // A reused port can match a node's stale conntrack entry, so that the connection hangs after a failover.
  const args = [protocol, serviceIp, from, ...(sourcePorts === "sequential" ? [String(allocateSourcePorts())] : [])]
  const child = forkInNamespace(networkNamespace, fileURLToPath(import.meta.url), args)
  child.on("message", ({ ms, ...result }: Omit<HttpPollResult, "atMs"> & { ms: number }) => {
    results.push({ atMs: performance.now() - ms, ms, ...result })
  })
  const failed = () => results.filter(({ error }) => error !== undefined)
  return {
    results,
    failed,
    summary() {
      const retried = results.filter(({ firstError }) => firstError !== undefined).length
      return `${results.length} requests to ${serviceIp}, ${failed().length} failed${retried > 0 ? `, ${retried} retried` : ""}`
    },
    stop: () => killAndWait(child),
  }
}

/**
 * Returns true if an HTTP request reuses the source port of an earlier failed request.
 * Conntrack may then send it to the same dead Pod.
 */
export function mayHitConntrack(httpRequest: HttpPollResult, failedRequests: readonly HttpPollResult[]): boolean {
  const { sourcePort, atMs } = httpRequest
  return (
    sourcePort !== undefined && failedRequests.some((other) => other.sourcePort === sourcePort && other.atMs < atMs)
  )
}

/** Sends requests at a fixed rate. Does not wait for responses, so that slow responses cannot lower the rate. */
async function sendForever(send: typeof sendRequest, [host = "", from = "", firstPort]: string[]): Promise<never> {
  let [count, sources] = [0, 0]
  const nextSource = () =>
    from.replace("*.*", () => `${1 + ((++sources >> 7) % 254)}.${1 + (sources % 128)}`) || undefined
  const nextPort = () => (firstPort === undefined ? undefined : Number(firstPort) + (count++ % portsPerClient))
  for (let dueMs = performance.now(); ; dueMs += everyMs) {
    await setTimeout(Math.max(0, dueMs - performance.now()))
    void sendWithRetry(() => send(host, nextPort(), nextSource()))
  }
}

async function sendWithRetry(send: () => Promise<AttemptResult>): Promise<void> {
  const startMs = performance.now()
  const first = await send()
  const { error: firstError = "" } = first
  const last = retriedErrors.includes(firstError) ? { ...(await send()), firstError } : first
  process.send?.({ ms: performance.now() - startMs, ...last })
}

function sendRequest(host: string, localPort: number | undefined, localAddress?: string): Promise<AttemptResult> {
  return new Promise((resolve) => {
    let sourcePort: number | undefined
    const failed = (error: NodeJS.ErrnoException) =>
      resolve(omitUndefined({ error: error.code ?? error.message, sourcePort }))
    const sent = request({ host, port: 80, localPort, localAddress, agent: false, timeout: timeoutMs }, (response) => {
      text(response).then((answer) => resolve({ answer }), failed)
    })
    // Read the source port just after the socket starts connecting. `localPort` is undefined before that, and after a failure.
    sent.on("socket", (socket) => setImmediate(() => (sourcePort = socket.localPort)))
    sent.on("timeout", () => sent.destroy(new Error(`no answer in ${timeoutMs} ms`)))
    sent.on("error", failed)
    sent.end()
  })
}

function askServer(host: string, localPort: number | undefined): Promise<AttemptResult> {
  return new Promise((resolve) => {
    // This needs etcd. /readyz would repeat an old verdict on it for some seconds.
    const path = "/api/v1/namespaces/default"
    const options = { host, port: 6443, path, localPort, agent: false, rejectUnauthorized: false }
    const sent = https.get({ ...options, signal: AbortSignal.timeout(timeoutMs) }, (response) => {
      response.resume()
      resolve(response.statusCode === 200 ? { answer: "ok" } : { error: `status ${response.statusCode}` })
    })
    sent.on("error", (error: NodeJS.ErrnoException) => resolve({ error: error.code ?? error.message }))
  })
}

/** Sends one datagram, and does not repeat it. */
function sendQuery(host: string, localPort: number | undefined, localAddress?: string): Promise<AttemptResult> {
  const socket = createSocket(host.includes(":") ? "udp6" : "udp4")
  return new Promise<AttemptResult>((resolve) => {
    socket.on("message", (answer) => resolve({ answer: String(answer) }))
    socket.on("error", ({ message }) => resolve({ error: message }))
    socket.bind(localPort ?? 0, localAddress, () => socket.send("?", 80, host))
    void setTimeout(timeoutMs).then(() => resolve({ error: `no answer in ${timeoutMs} ms` }))
  }).finally(() => socket.close())
}

if (process.send !== undefined && process.argv[1] === fileURLToPath(import.meta.url)) {
  const senders = { http: sendRequest, udp: sendQuery, api: askServer }
  void sendForever(senders[process.argv[2] as keyof typeof senders], process.argv.slice(3))
  process.on("disconnect", () => process.exit())
}
