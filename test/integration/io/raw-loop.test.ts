import type { ExecutionContext } from "ava"
import { once } from "node:events"
import { Worker } from "node:worker_threads"
import { linux } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import type { LoopCommand } from "./programs/loop-worker.ts"

const test = requires(linux)

/** Starts the worker, and always terminates it because a waiting loop would keep the process alive. */
function start(t: ExecutionContext): Worker {
  const worker = new Worker(new URL("./programs/loop-worker.ts", import.meta.url))
  t.teardown(() => worker.terminate())
  return worker
}

async function request<T>(worker: Worker, command: LoopCommand): Promise<T> {
  worker.postMessage(command, [])
  const [answer] = (await once(worker, "message")) as [T]
  return answer
}

test.serial("messages wake a waiting loop and get a reply", async (t) => {
  const worker = start(t)
  for (let i = 0; i < 50; i++) t.is(await request(worker, { kind: "echo" }), "echo")
})

test.serial("timers fire in order of their time, then in order of creation", async (t) => {
  const worker = start(t)
  t.deepEqual(await request<string[]>(worker, { kind: "order" }), ["timer 5", "timer 5 again", "timer 20"])
})

test.serial("immediates run in the next iteration, after earlier work and without waiting for a timer", async (t) => {
  const worker = start(t)
  const seen = await request<string[]>(worker, { kind: "immediates" })
  t.deepEqual(seen, ["microtask", "immediate", "microtask within", "immediate within"])
})

test.serial("a cancelled callback does not run, and cancelling twice is harmless", async (t) => {
  const worker = start(t)
  t.deepEqual(await request(worker, { kind: "cancel" }), [])
})

test.serial("timers never fire early, and do not wait for the loop's maximum timeout", async (t) => {
  const worker = start(t)
  const lateMs = await request<number[]>(worker, { kind: "lateness", periodMs: 7, times: 100 })
  t.true(Math.min(...lateMs) >= 0)
  const median = lateMs.toSorted((a, b) => a - b)[50] ?? Number.NaN
  t.true(median < 60, `median lateness ${median} ms`)
})

test.serial("the loop does not sleep while Node.js has work left for one of its own sockets", async (t) => {
  const worker = start(t)
  // A busy machine can let one attempt time out. A loop that sleeps lets all of them.
  const results: string[] = []
  while (results.length < 5) results.push(await request(worker, { kind: "connect" }))
  t.true(results.includes("refused"))
})

test.serial("an exception in a callback ends only that thread, with that error", async (t) => {
  const worker = start(t)
  const exit = new Promise((resolve) => worker.on("exit", resolve))
  const error = once(worker, "error") as Promise<[Error]>
  worker.postMessage({ kind: "throw" } satisfies LoopCommand, [])
  t.is((await error)[0].message, "meant to")
  t.is(await exit, 1)
})

test.serial("a stopped loop lets the thread end", async (t) => {
  const worker = start(t)
  const exit = once(worker, "exit")
  worker.postMessage({ kind: "stop" } satisfies LoopCommand, [])
  t.deepEqual(await exit, [0])
})

test.serial("terminate interrupts a waiting loop", async (t) => {
  const worker = start(t)
  await request(worker, { kind: "echo" })
  t.is(await worker.terminate(), 1)
})
