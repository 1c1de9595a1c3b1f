import { isMainThread, parentPort, workerData } from "node:worker_threads"
import type { Log } from "../common/log.ts"
import type { Actor } from "./actor.ts"
import { ActorInstance } from "./actor-instance.ts"
import { ActorRuntime } from "./actor-runtime.ts"
import type { ThreadStartData } from "./thread-host.ts"
import { type ThreadControl, ThreadPort, type ThreadEnvelope } from "./thread-port.ts"
import { readThreadId } from "./thread-usage.ts"
import type { Environment } from "./environment.ts"

export interface ThreadOptions<Config> {
  /** Creates the thread's environment from the config that was passed to `spawnThread`. */
  environment(config: Config): Environment
  log(thread: string, config: Config): Log
}

/**
 * Runs an actor as the root of this worker thread. Call it once. An uncaught exception crashes the actor.
 * @throws {Error} if it is called in the main thread.
 */
export function serveThread<Config, State, Message>(
  actor: Actor<NoInfer<Config>, State, Message>,
  options: ThreadOptions<Config>,
): void {
  // Do not use Node.js timers in this function. They cannot fire while the thread is blocked in a system call.
  const port = parentPort
  if (isMainThread || port === null)
    throw new Error("internal error: serveThread was called in the main thread, but it requires a worker thread")

  const startData = workerData as ThreadStartData
  const { thread, path, uid, uidBase, shutdownMs } = startData
  // This thread has loaded too slowly, and may have a replacement already. Its environment would close that one's sockets.
  if (Atomics.load(startData.terminated, 0) === 1) return port.postMessage([{ kind: "hello" }])

  const config = startData.config as Config
  const runtime = new ActorRuntime({
    thread,
    environment: options.environment(config),
    log: options.log(thread, config),
    uidBase,
  })

  const link = new ThreadPort({
    runtime,
    post: (batch) => port.postMessage(batch),
    snapshot: () => root.snapshotTree(0, undefined),
    control(message: ThreadControl) {
      if (message.kind === "ping") link.control({ kind: "pong", counted: runtime.sumCounters() })
      else if (message.kind === "stop") root.end("normal")
    },
  })
  runtime.uplink = { link, rootPath: path }
  port.on("message", (batch: readonly ThreadEnvelope[]) => link.receiveBatch(batch))
  link.control({ kind: "hello", threadId: readThreadId() })

  // The root has no parent here: its supervisor is in the parent thread, and restarts the whole worker.
  const spec = { id: thread, actor, config, shutdownMs, ready: () => link.control({ kind: "ready" }) }
  const root = runtime.register(new ActorInstance(runtime, undefined, spec, path, uid))
  runtime.queue.pushFirst(() => root.begin())
  root.watch((exit) => {
    link.flush()
    link.control({ kind: "ended", exit, counted: runtime.sumCounters() })
  })
}
