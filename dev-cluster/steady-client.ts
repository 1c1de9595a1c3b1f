import { request } from "node:http"
import { text } from "node:stream/consumers"
import { setTimeout } from "node:timers/promises"
import { fileURLToPath } from "node:url"
import { omitUndefined } from "../common/omit-undefined.ts"
import { forkIn, killed } from "./process.ts"

/** One request: when it was sent, and how it ended. */
export interface Asked {
  /** Of `performance.now()` of the process that looks. */
  readonly atMs: number
  readonly answer?: string
  readonly error?: string
  /** Of a request that failed. */
  readonly sourcePort?: number
  /** How the first connection failed, if a second one was tried at once; see `triedAgain`. */
  readonly firstError?: string
}

export interface SteadyClient {
  /** All so far, in the order in which they ended. */
  readonly asked: readonly Asked[]
  failed(): readonly Asked[]
  /** For people: `189 requests to 192.0.2.200, 0 failed, 1 asked twice`. */
  summary(): string
  stop(): Promise<void>
}

const everyMs = 100
const timeoutMs = 2_000
/**
 * - `ECONNRESET`: the address moved to another node while the connection was open, and that node does not know the connection.
 *   Browsers ask twice, too.
 * - `EHOSTUNREACH`: a node got the request while its kube-proxy was changing the rules, and sent it back to the router. This
 *   happens to 1 of 5,000 connections if kube-proxy changes the rules every second.
 */
const triedAgain = ["ECONNRESET", "EHOSTUNREACH"]

/** Asks an address ten times a second from a host of the cluster, each time by a new connection, as most users would. */
export function steadyClient(namespace: string, ip: string): SteadyClient {
  const asked: Asked[] = []
  const child = forkIn(namespace, fileURLToPath(import.meta.url), [ip])
  child.on("message", ({ ms, ...how }: Omit<Asked, "atMs"> & { ms: number }) => {
    asked.push({ atMs: performance.now() - ms, ...how })
  })
  const failed = () => asked.filter(({ error }) => error !== undefined)
  return {
    asked,
    failed,
    summary() {
      const twice = asked.filter(({ firstError }) => firstError !== undefined).length
      return `${asked.length} requests to ${ip}, ${failed().length} failed${twice > 0 ? `, ${twice} asked twice` : ""}`
    },
    stop: () => killed(child),
  }
}

/**
 * Whether an earlier request from the same source port has failed. A node remembers to which Pod that connection went, and sends
 * the new one there, too.
 */
export const hasReusedPort = ({ sourcePort, atMs }: Asked, failed: readonly Asked[]): boolean =>
  sourcePort !== undefined && failed.some((other) => other.sourcePort === sourcePort && other.atMs < atMs)

/** A late request does not delay the next ones. Otherwise a busy machine would send fewer than 600 requests in a minute. */
async function askSteadily(host: string): Promise<never> {
  for (let dueMs = performance.now(); ; dueMs += everyMs) {
    await setTimeout(Math.max(0, dueMs - performance.now()))
    void ask(host)
  }
}

async function ask(host: string): Promise<void> {
  const began = performance.now()
  const first = await answerOf(host)
  const { error: firstError = "" } = first
  const last = triedAgain.includes(firstError) ? { ...(await answerOf(host)), firstError } : first
  process.send?.({ ms: performance.now() - began, ...last })
}

function answerOf(host: string): Promise<Pick<Asked, "answer" | "error" | "sourcePort">> {
  return new Promise((resolve) => {
    let sourcePort: number | undefined
    const failed = (error: NodeJS.ErrnoException) =>
      resolve(omitUndefined({ error: error.code ?? error.message, sourcePort }))
    const sent = request({ host, port: 80, agent: false, timeout: timeoutMs }, (response) => {
      text(response).then((answer) => resolve({ answer }), failed)
    })
    // A socket has no port before it begins to connect, nor after it has failed.
    sent.on("socket", (socket) => setImmediate(() => (sourcePort = socket.localPort)))
    sent.on("timeout", () => sent.destroy(new Error(`no answer in ${timeoutMs} ms`)))
    sent.on("error", failed)
    sent.end()
  })
}

if (process.send !== undefined && process.argv[1] === fileURLToPath(import.meta.url)) {
  void askSteadily(process.argv[2] ?? "")
  process.on("disconnect", () => process.exit())
}
