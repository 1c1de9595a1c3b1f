import http from "node:http"
import { finished } from "node:stream/promises"
import { setImmediate, setTimeout } from "node:timers/promises"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { UserError } from "../../../common/user-error.ts"

/** An address and a port at which a Service answers HTTP. */
export interface Target {
  readonly ip: string
  readonly port: number
}

/** What a client saw at one target. */
export interface TrafficReport extends Target {
  /** Requests that were sent on a new connection each. */
  readonly requests: number
  /** Those of `requests` that ended with an error, or had no response within 2 s. None is repeated. */
  readonly failed: number
  /** Open connections that were reset, or silent for 10 s. Absent if the server kept no connection open. */
  readonly broken?: number
  /** The longest that a request waited to learn that its open connection was broken. Absent if none broke. */
  readonly slowestResetMs?: number
  /** The longest time without a response on any connection. */
  readonly longestGapMs: number
  /** The first 20 failures of open connections, and those of new ones. `atMs` is when the request was sent, in Unix milliseconds. */
  readonly failures: readonly { readonly atMs: number; readonly isOpen: boolean; readonly error: string }[]
}

/** A running client. */
export interface Traffic {
  /** Stops sending, and waits up to 10 s for the outstanding responses. */
  stop(): Promise<readonly TrafficReport[]>
}

/** Starts a client. Rejects with a UserError if a target does not answer. */
export type TrafficStarter = (targets: readonly Target[]) => Promise<Traffic>

/** How a request ended. `isOpen` is true if an earlier request had used its connection. */
interface Outcome {
  readonly isOpen: boolean
  readonly error?: string
}

/** Sends one request. Without an agent it opens a new connection. Never rejects. */
type Sender = (target: Target, timeoutMs: number, agent?: http.Agent) => Promise<Outcome>

const newConnection = { everyMs: 50, timeoutMs: 2_000 }
/** With twelve connections and ECMP over three nodes, a given node carries none in less than 1 % of all runs. */
const openConnection = { count: 12, everyMs: 500, timeoutMs: 10_000 }
const maxFailures = 20

/** Formats a target as in a URL: `192.0.2.1:80`, `[2001:db8::1]:80`. */
export const formatTarget = ({ ip, port }: Target): string => `${ip.includes(":") ? `[${ip}]` : ip}:${port}`

/**
 * Starts a client that opens 20 connections a second to each target, and keeps 12 more open, with two requests a second on each.
 * Every HTTP status counts as a response. Resolves when the connections are open.
 * @throws {UserError} if a target does not answer.
 */
export async function startTraffic(targets: readonly Target[], send: Sender = sendRequest): Promise<Traffic> {
  const sites = targets.map((target) => ({
    target,
    agents: Array.from({ length: openConnection.count }, () => new http.Agent({ keepAlive: true })),
  }))
  const close = () => sites.forEach(({ agents }) => agents.forEach((agent) => agent.destroy()))

  for (const { target, agents } of sites) {
    const outcomes = await Promise.all(agents.map((agent) => send(target, 5_000, agent)))
    const error = outcomes.find((outcome) => outcome.error !== undefined)?.error
    if (error === undefined) continue
    close()
    throw new UserError(`${formatTarget(target)} does not answer HTTP requests from this machine: ${error}`)
  }

  const stopped = new AbortController()
  const reports = Promise.all(sites.map(({ target, agents }) => measure(target, agents, send, stopped.signal)))
  return {
    stop() {
      stopped.abort()
      return reports.finally(close)
    },
  }
}

async function measure(
  target: Target,
  agents: readonly http.Agent[],
  send: Sender,
  stopped: AbortSignal,
): Promise<TrafficReport> {
  const counts = { requests: 0, failed: 0, longestGapMs: 0 }
  const failures: TrafficReport["failures"][number][] = []
  let broken: number | undefined
  let slowestResetMs: number | undefined
  let answeredMs = performance.now()
  const endGap = () => {
    counts.longestGapMs = Math.max(counts.longestGapMs, Math.round(performance.now() - answeredMs))
    answeredMs = performance.now()
  }
  stopped.addEventListener("abort", endGap)

  async function request(timeoutMs: number, agent?: http.Agent): Promise<void> {
    const atMs = Date.now()
    const { isOpen, error } = await send(target, timeoutMs, agent)
    if (isOpen) broken = (broken ?? 0) + Number(error !== undefined)
    if (agent === undefined) counts.requests++
    if (error === undefined) return stopped.aborted ? undefined : endGap()
    if (agent === undefined) counts.failed++
    if (isOpen) slowestResetMs = Math.max(slowestResetMs ?? 0, Date.now() - atMs)
    // An attempt to replace a broken connection is not counted, so that the number of requests depends on the time alone.
    if (!isOpen && agent !== undefined) return
    if (failures.filter((one) => one.isOpen === isOpen).length < maxFailures) failures.push({ atMs, isOpen, error })
  }

  async function keepOpen(agent: http.Agent, index: number): Promise<void> {
    const { everyMs, count, timeoutMs } = openConnection
    for (await setTimeout((index * everyMs) / count); !stopped.aborted; await setTimeout(everyMs))
      await request(timeoutMs, agent)
  }

  const pending = new Set(agents.map(keepOpen))
  while (!stopped.aborted) {
    const sent = request(newConnection.timeoutMs).then(() => void pending.delete(sent))
    pending.add(sent)
    await setTimeout(newConnection.everyMs)
  }
  await Promise.all(pending)
  return omitUndefined({ ...target, ...counts, broken, slowestResetMs, failures })
}

/**
 * Drops an idle connection that the server has closed, as a browser does before it sends. Node runs timers before it reads
 * sockets, and its agent keeps such a socket until both sides are closed.
 */
async function dropClosed(agent: http.Agent): Promise<void> {
  await setImmediate()
  for (const socket of Object.values(agent.freeSockets).flat()) if (socket?.readableEnded) socket.destroy()
}

const sendRequest: Sender = async ({ ip, port }, timeoutMs, agent) => {
  if (agent !== undefined) await dropClosed(agent)
  return new Promise((resolve) => {
    const signal = AbortSignal.timeout(timeoutMs)
    const fail = (error: NodeJS.ErrnoException) =>
      resolve({
        isOpen: sent.reusedSocket,
        error: signal.aborted ? `no response within ${timeoutMs / 1000} s` : (error.code ?? error.message),
      })
    const sent = http.get({ host: ip, port, agent: agent ?? false, signal }, (response) => {
      finished(response.resume()).then(() => resolve({ isOpen: sent.reusedSocket }), fail)
    })
    sent.on("error", fail)
  })
}
