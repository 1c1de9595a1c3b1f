// Sends HTTP requests to one address at a steady rate, each on a new TCP connection: `node requests.ts ADDRESS PER_SECOND
// TIMEOUT_MS`, in the client's network namespace. It prints each node's name after its first response, and the results
// when standard input ends.
import net from "node:net"

const [address = "", perSecond = "200", timeout = "1000"] = process.argv.slice(2)
const timeoutMs = Number(timeout)

export interface Outcome {
  readonly requests: number
  /** Requests that failed for any reason, excluding `cut`. */
  readonly failed: number
  /**
   * Connections that were reset because they were open while the address moved, so that the new node did not know them. No
   * order of announcements can prevent this. A node without a listener would refuse the connection instead.
   */
  readonly cut: number
  /** Failure counts by reason. */
  readonly failures: Readonly<Record<string, number>>
  /** The latency of the slowest successful request. */
  readonly slowestMs: number
  /** The longest gap between two successful responses. */
  readonly maxGapMs: number
  /** The maximum delay of this program's own timer. A smaller gap says nothing about the network. */
  readonly lateMs: number
  /** The responding nodes, in order of their first response. */
  readonly by: Readonly<Record<string, number>>
}

let requests = 0
let underWay = 0
let cut = 0
let slowestMs = 0
let maxGapMs = 0
let lateMs = 0
let lastMs = performance.now()
const failures: Record<string, number> = {}
const by: Record<string, number> = {}

function request(): void {
  requests++
  underWay++
  const startedMs = performance.now()
  let body = ""
  let failure: string | undefined

  const socket = net.connect({ host: address, port: 80 })
  const timer = setTimeout(() => socket.destroy(new Error("timeout")), timeoutMs)
  socket.setEncoding("utf8")
  socket.on("connect", () => socket.write(`GET / HTTP/1.1\r\nhost: ${address}\r\nconnection: close\r\n\r\n`))
  socket.on("data", (text: string) => void (body += text))
  socket.on("error", (error: NodeJS.ErrnoException) => void (failure = error.code ?? error.message))

  socket.on("close", () => {
    clearTimeout(timer)
    underWay--
    const name = /\n(\S+) answers at/.exec(body)?.[1]
    if (failure === undefined && name !== undefined) {
      const nowMs = performance.now()
      slowestMs = Math.max(slowestMs, nowMs - startedMs)
      maxGapMs = Math.max(maxGapMs, nowMs - lastMs)
      lastMs = nowMs
      if (!(name in by)) process.stdout.write(`${name}\n`)
      by[name] = (by[name] ?? 0) + 1
    } else if (failure === "ECONNRESET") cut++
    else {
      const reason = failure ?? "no answer"
      failures[reason] = (failures[reason] ?? 0) + 1
    }
    if (ending) finish()
  })
}

let ending = false
function finish(): void {
  if (underWay > 0) return
  const failed = Object.values(failures).reduce((sum, count) => sum + count, 0)
  const outcome: Outcome = { requests, failed, cut, failures, slowestMs, maxGapMs, lateMs, by }
  process.stdout.write(`${JSON.stringify(outcome)}\n`, () => process.exit(0))
}

// Catch up after a slightly late timer, but not after a long pause, when a burst would overload the servers.
const everyMs = 1000 / Number(perSecond)
const maxConcurrent = 10
let dueMs = performance.now()
const pace = setInterval(() => {
  const nowMs = performance.now()
  lateMs = Math.max(lateMs, nowMs - dueMs)
  dueMs = Math.max(dueMs, nowMs - maxConcurrent * everyMs)
  for (; dueMs <= nowMs; dueMs += everyMs) request()
}, 2)
process.stdin.resume()
process.stdin.on("end", () => {
  clearInterval(pace)
  ending = true
  finish()
})
