// A worker thread with a raw loop, for tests of the loop. It replies to each message with its observations.
import net from "node:net"
import { parentPort } from "node:worker_threads"
import { createPollLoop } from "../../../../io/poll-loop.ts"

export type LoopCommand =
  | { readonly kind: "echo" }
  | { readonly kind: "order" }
  | { readonly kind: "immediates" }
  | { readonly kind: "cancel" }
  | { readonly kind: "lateness"; readonly periodMs: number; readonly times: number }
  | { readonly kind: "connect" }
  | { readonly kind: "throw" }
  | { readonly kind: "stop" }

const loop = createPollLoop()
const port = parentPort
if (port === null) throw new Error("run me as a worker")

function order(answer: (seen: string[]) => void): void {
  const seen: string[] = []
  const startMs = performance.now()
  const timers = [
    loop.timers.after(20, () => {
      seen.push("timer 20")
      answer(seen)
    }),
    loop.timers.after(5, () => seen.push("timer 5")),
    loop.timers.after(5, () => seen.push("timer 5 again")),
  ]
  if (performance.now() - startMs < 15) return
  // After such a stall, the first timer may really be due first.
  for (const cancel of timers) cancel()
  order(answer)
}

/** The timer is far in the future, so that delays cannot change the order. */
function immediates(answer: (seen: string[]) => void): void {
  const seen: string[] = []
  const far = loop.timers.after(600_000, () => seen.push("timer"))
  loop.immediate(() => {
    seen.push("immediate")
    loop.immediate(() => {
      seen.push("immediate within")
      far()
      answer(seen)
    })
    queueMicrotask(() => seen.push("microtask within"))
  })
  queueMicrotask(() => seen.push("microtask"))
}

function cancel(answer: (seen: string[]) => void): void {
  const seen: string[] = []
  const timer = loop.timers.after(5, () => seen.push("timer"))
  const immediate = loop.immediate(() => seen.push("immediate"))
  timer()
  timer()
  immediate()
  loop.timers.after(30, () => answer(seen))
}

function lateness({ periodMs, times }: { periodMs: number; times: number }, answer: (lateMs: number[]) => void): void {
  const lateMs: number[] = []
  const next = () => {
    const dueMs = performance.now() + periodMs
    loop.timers.after(periodMs, () => {
      lateMs.push(performance.now() - dueMs)
      if (lateMs.length === times) answer(lateMs)
      else next()
    })
  }
  next()
}

/** Connects to a closed port, and answers with the first of two events. */
function connect(answer: (first: string) => void): void {
  const socket = net.connect(1, "127.0.0.1").on("error", () => undefined)
  const cancel = loop.timers.after(900, () => {
    socket.removeAllListeners("close")
    answer("timeout")
  })
  socket.on("close", () => {
    cancel()
    answer("refused")
  })
}

port.on("message", (command: LoopCommand) => {
  const answer = (seen: unknown) => port.postMessage(seen)
  switch (command.kind) {
    case "echo":
      return answer("echo")
    case "order":
      return order(answer)
    case "immediates":
      return immediates(answer)
    case "cancel":
      return cancel(answer)
    case "lateness":
      return lateness(command, answer)
    case "connect":
      return loop.timers.after(1, () => connect(answer))
    case "throw":
      loop.timers.after(1, () => {
        throw new Error("meant to")
      })
      return
    case "stop":
      loop.stop()
      return port.close()
    default:
      return command satisfies never
  }
})
