import { Worker } from "node:worker_threads"
import type { CancelFunction } from "../common/host-network.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import type { Exit, ThreadSpec } from "./actor.ts"
import { ActorInstance, isPromise, type ResolvedChildSpec } from "./actor-instance.ts"
import { describeThrown } from "./describe.ts"
import type { ActorTreeNode } from "./introspection.ts"
import type { ActorRuntime } from "./actor-runtime.ts"
import type { ActorRef } from "./reference.ts"
import { type ThreadControl, ThreadPort, type ThreadEnvelope } from "./thread-port.ts"
import { listThreadIds, readThreadUsage } from "./thread-usage.ts"

/** The data that a new worker thread receives from its parent, as Node's `workerData`. */
export interface ThreadStartData {
  readonly thread: string
  readonly path: string
  readonly uid: number
  readonly uidBase: number
  readonly shutdownMs: number
  readonly config: unknown
  /** 1 once the parent has given the thread up. */
  readonly terminated: Int32Array
}

export interface WorkerThreadSpec {
  readonly id: string
  readonly url: string
  /** The actor's configuration, or a promise of it. */
  readonly config: unknown
  readonly isUrgent?: boolean | undefined
  readonly shutdownMs: number
  readonly liveness: NonNullable<ThreadSpec<never>["liveness"]>
  readonly started: ResolvedChildSpec["started"]
}

/** The default timing of the check for a hung worker thread. A thread that ignores pings for about six seconds is restarted. */
export const defaultWatchdog = { everyMs: 2_000, silentMs: 6_000 }
/** A thread that gets no CPU has this many times as long. With the default, that is BGP's default hold time of 90 s. */
const starvedFactor = 15
/** How long a new worker may compute or sleep before it calls `serveThread`. */
const defaultLoadMs = 30_000
/** The timeout for `terminate`. A worker in a system call does not exit immediately. */
const terminateMs = 5_000
const snapshotMs = 1_000
/**
 * The maximum number of hung worker threads per module. A thread that hangs in a system call cannot be terminated, and holds
 * about 10 MiB. At this limit, no replacement thread is started until a hung thread exits.
 */
const maxHungWorkers = 2
/** For each module URL, one promise per hung worker thread. The promise resolves when that thread exits. */
const hungWorkers = new Map<string, Set<Promise<void>>>()

/** Creates the child spec of an actor that runs in a worker thread. */
export function createThreadSpec(thread: WorkerThreadSpec): ResolvedChildSpec {
  const { id, config, isUrgent, shutdownMs, started } = thread
  return omitUndefined({
    id,
    actor: { kind: "thread", start: () => undefined, receive: (state) => state },
    config,
    isUrgent,
    shutdownMs,
    started,
    create: (runtime, parent, spec) => {
      const host = new ThreadHost(runtime, thread)
      const actor = { ...spec.actor, start: () => host.start(instance), stop: () => host.stop() }
      const instance = new ThreadProxy(runtime, parent, { ...spec, actor }, host)
      return instance
    },
  })
}

/** A proxy in the parent thread that forwards messages to the worker. */
class ThreadProxy extends ActorInstance {
  readonly #host: ThreadHost

  constructor(runtime: ActorRuntime, parent: ActorInstance, spec: ResolvedChildSpec, host: ThreadHost) {
    super(runtime, parent, spec, `${parent.location}/${spec.id}`)
    this.#host = host
  }

  override ref(): ActorRef<unknown> {
    return { thread: this.spec.id, path: this.location, uid: this.uid }
  }

  override accept(message: unknown): void {
    const { link } = this.#host
    if (link === undefined || this.isEnding) super.accept(message)
    else link.send(this.ref(), message)
  }

  override kill(reason: string): void {
    if (!this.#host.terminate(reason)) super.kill(reason)
  }

  override async snapshotTree(restarts: number, lastError: string | undefined): Promise<ActorTreeNode> {
    const inside = await this.#host.snapshot()
    const own = await super.snapshotTree(restarts, lastError)
    if (inside !== undefined) return omitUndefined({ ...inside, restarts, lastError: lastError ?? inside.lastError })
    return { ...own, status: this.phase === "running" ? "unreachable" : own.status, thread: this.spec.id }
  }

  protected override abortStart(): void {
    this.#host.terminate("stopped while starting")
  }

  protected override getStopTimeoutMs(): number {
    return this.spec.shutdownMs + terminateMs + 1_000
  }
}

/** Manages one worker thread from its creation to its exit. */
class ThreadHost {
  link: ThreadPort | undefined
  readonly #runtime: ActorRuntime
  readonly #thread: WorkerThreadSpec
  readonly #terminated = new Int32Array(new SharedArrayBuffer(4))
  #worker: Worker | undefined
  /** Cancels a thread startup that is still waiting for the configuration, or for a hung previous worker to exit. */
  #cancelStart: ((reason: Error) => void) | undefined
  #instance: ThreadProxy | undefined
  #resolveStart: (() => void) | undefined
  #onStopped: (() => void) | undefined
  #exit: Exit | undefined
  /** True once the worker has called `serveThread`. */
  #isLoaded = false
  /** The reason for the worker's termination or crash. */
  #reason: string | undefined
  #ended: Exit | undefined
  #silentMs = 0
  /** The part of the silence in which the worker did not wait for a CPU. A restart would only cost more of that. */
  #hungMs = 0
  /** The threads that appeared with the worker. It can tell its own ID only after it has loaded. */
  #newThreadIds: readonly string[] = []
  #threadId: string | undefined
  /** The worker's CPU time at the previous unanswered ping. */
  #cpuMs: number | undefined
  #cancelTimer: CancelFunction | undefined
  #cancelTerminateTimeout: CancelFunction | undefined

  constructor(runtime: ActorRuntime, thread: WorkerThreadSpec) {
    this.#runtime = runtime
    this.#thread = thread
  }

  async start(instance: ThreadProxy): Promise<void> {
    this.#instance = instance
    const { id, url, shutdownMs } = this.#thread
    const config = isPromise(this.#thread.config)
      ? await this.#awaitUnlessCancelled(this.#thread.config)
      : this.#thread.config

    const hung = hungWorkers.get(url)
    if (hung !== undefined && hung.size >= maxHungWorkers) {
      this.#runtime.log.error(
        "too many hung worker threads; this worker thread is not restarted until a hung one exits",
        {
          thread: id,
          hung: hung.size,
        },
      )
      await this.#awaitUnlessCancelled(Promise.race(hung))
    }

    // Give the worker a random range of actor `uid`s, so that two workers are unlikely to use the same `uid`.
    const uidBase = (1 + (this.#runtime.environment.random.u32() >>> 12)) * 2 ** 32
    const startData: ThreadStartData = {
      thread: id,
      path: instance.location,
      uid: instance.uid,
      uidBase,
      shutdownMs,
      config,
      terminated: this.#terminated,
    }

    const oldThreadIds = listThreadIds()
    // Turn off Node's file descriptor tracking. Node would warn when code in `io/` closes a descriptor that Node did not open.
    const worker = new Worker(new URL(url), { name: id, workerData: startData, trackUnmanagedFds: false })
    this.#worker = worker
    this.#newThreadIds = [...listThreadIds().difference(oldThreadIds)]
    this.#connect(worker, instance)

    this.#ping()
    await new Promise<void>((resolve) => {
      this.#resolveStart = resolve
    })
    // Node.js delivers a worker's last messages together with its exit, so it may be ready and gone at once.
    if (this.#exit !== undefined) throw new Error(this.#exit.error ?? `the worker thread "${id}" exited during startup`)
  }

  /** Routes messages to and from the worker, and listens for its errors and its exit. */
  #connect(worker: Worker, instance: ThreadProxy): void {
    const { id } = this.#thread
    const link = new ThreadPort({
      runtime: this.#runtime,
      post: (batch) => worker.postMessage(batch, []),
      control: (message) => this.#onControl(message),
      snapshot: () =>
        Promise.reject(
          new Error(
            `internal error: worker thread "${id}" is not allowed to query the status of the thread that started it`,
          ),
        ),
    })
    this.link = link
    this.#runtime.threads.set(instance.location, link)
    for (const message of instance.takeUnread()) link.send(instance.ref(), message)

    worker.on("message", (batch: readonly ThreadEnvelope[]) => {
      this.#silentMs = this.#hungMs = 0
      this.#cpuMs = undefined
      link.receiveBatch(batch)
    })
    worker.on("messageerror", (error) =>
      this.terminate(`cannot deserialize a message from the worker thread: ${describeThrown(error)}`),
    )
    worker.on("error", (error) => {
      this.#reason ??= describeThrown(error)
    })
    worker.on("exit", (code) => this.#finish(`the worker thread exited with code ${code}`))
  }

  async #awaitUnlessCancelled(config: PromiseLike<unknown>): Promise<unknown> {
    const cancelled = new Promise<never>((_, reject) => {
      this.#cancelStart = reject
    })
    try {
      return await Promise.race([config, cancelled])
    } finally {
      this.#cancelStart = undefined
    }
  }

  /** Stops the worker gracefully, and terminates it after `shutdownMs`. */
  async stop(): Promise<void> {
    if (this.#exit !== undefined) return
    await new Promise<void>((resolve) => {
      this.#onStopped = resolve
      this.#cancelTimer?.()
      this.link?.flush()
      this.link?.control({ kind: "stop" })
      this.#cancelTimer = this.#runtime.environment.timers.after(this.#thread.shutdownMs, () =>
        this.terminate(`the worker thread "${this.#thread.id}" did not stop within ${this.#thread.shutdownMs} ms`),
      )
    })
  }

  /**
   * Terminates the worker. Returns false if there is none. Termination is deferred while modules are loading, because
   * interrupting the initialization of native code aborts the process.
   */
  terminate(reason: string): boolean {
    if (this.#cancelStart !== undefined) {
      this.#cancelStart(new Error(reason))
      return true
    }
    const worker = this.#worker
    if (worker === undefined || this.#exit !== undefined) return false
    this.#reason ??= reason
    Atomics.store(this.#terminated, 0, 1)
    this.#cancelTerminateTimeout ??= this.#runtime.environment.timers.after(terminateMs, () => {
      // A hung worker must not keep the process alive.
      worker.unref()
      const hung = hungWorkers.get(this.#thread.url) ?? new Set()
      const exited = new Promise<void>((resolve) => worker.once("exit", () => resolve()))
      hungWorkers.set(this.#thread.url, hung.add(exited))
      void exited.then(() => hung.delete(exited))
      this.#finish(
        `the worker thread "${this.#thread.id}" did not exit within ${terminateMs} ms after it was terminated`,
      )
    })
    if (this.#isLoaded) void worker.terminate()
    return true
  }

  async snapshot(): Promise<ActorTreeNode | undefined> {
    const { link } = this
    if (link === undefined || this.#exit !== undefined) return undefined
    return new Promise((resolve) => {
      const { environment } = this.#runtime
      // After the timeout, let the event loop run once more before giving up.
      // The worker's reply may have arrived while this thread was blocked.
      const cancel = environment.timers.after(snapshotMs, () => void environment.immediate(() => resolve(undefined)))
      void link.snapshot().then((tree) => {
        cancel()
        resolve(tree)
      })
    })
  }

  #onControl(message: ThreadControl): void {
    switch (message.kind) {
      case "hello":
        this.#isLoaded = true
        this.#threadId = message.threadId
        if (this.#reason !== undefined) void this.#worker?.terminate()
        return
      case "ready":
        return this.#resolveStart?.()
      case "pong":
        this.#count(message)
        return
      case "ended":
        this.#count(message)
        this.#ended = message.exit
        this.terminate(message.exit.error ?? "ended")
        return
      case "ping":
      case "stop":
        return
    }
  }

  #count({ counted }: Extract<ThreadControl, { counted: unknown }>): void {
    if (this.#instance === undefined || this.#exit !== undefined) return
    // Both the worker thread and its parent thread count the worker's root actor. Subtract one to avoid counting it twice.
    const actors = Math.max(0, counted.counters.actors - 1)
    this.#runtime.threadCounters.set(this.#instance.uid, { ...counted, counters: { ...counted.counters, actors } })
  }

  /**
   * Pings the worker thread to detect a hang. The timeout counts unanswered pings instead of elapsed time, so that a pause of the
   * parent thread is not mistaken for a hang. All workers are pinged at the same moment, to reduce wake-ups.
   */
  #ping(): void {
    const { everyMs, silentMs, loadMs = defaultLoadMs } = this.#thread.liveness
    const { clock, timers } = this.#runtime.environment
    const nowMs = clock.monotonicMs()
    const nextMs = Math.round(nowMs / everyMs + 1) * everyMs
    this.link?.control({ kind: "ping" })
    this.#cancelTimer = timers.after(nextMs - nowMs, () => {
      this.#hungMs += this.#silentMs > 0 ? this.#measureHang(everyMs) : everyMs
      this.#silentMs += everyMs
      if (this.#hungMs < (this.#isLoaded ? silentMs : loadMs)) return this.#ping()

      this.terminate(
        `the worker thread "${this.#thread.id}" was terminated because it did not respond for ${this.#silentMs} ms`,
      )
      // `terminate` lets a worker finish loading, but one that spins never will.
      if (!this.#isLoaded && (this.#cpuMs ?? 0) > loadMs / 2) void this.#worker?.terminate()
    })
  }

  /** Returns how much of a silent interval counts as a hang. A hung worker sleeps or spins. A starved one is active without a CPU. */
  #measureHang(intervalMs: number): number {
    this.#threadId ??= this.#newThreadIds.find((id) => readThreadUsage(id)?.name === this.#thread.id.slice(0, 15))
    const usage = this.#threadId === undefined ? undefined : readThreadUsage(this.#threadId)
    if (usage === undefined) return intervalMs
    const usedMs = Math.min(intervalMs, usage.cpuMs - (this.#cpuMs ?? usage.cpuMs))
    this.#cpuMs = usage.cpuMs

    // Loading may take any time while it makes progress, because a new worker would be no faster.
    if (!this.#isLoaded && usedMs > 0) return usedMs
    return usage.isActive ? Math.max(usedMs, intervalMs / starvedFactor) : intervalMs
  }

  #finish(fallback: string): void {
    const instance = this.#instance
    if (this.#exit !== undefined || instance === undefined) return
    this.#cancelTimer?.()
    this.#cancelTerminateTimeout?.()
    const error = this.#ended === undefined ? (this.#reason ?? fallback) : this.#ended.error
    const exit: Exit = omitUndefined({
      path: instance.location,
      uid: instance.uid,
      reason: this.#ended?.reason ?? "crash",
      error,
    })
    this.#exit = exit
    if (this.#runtime.threads.get(instance.location) === this.link) this.#runtime.threads.delete(instance.location)
    this.#runtime.retire(instance.uid)
    if (this.#onStopped !== undefined) this.#onStopped()
    else if (instance.phase !== "starting") instance.end(exit.reason === "normal" ? "normal" : "crash", exit.error)
    this.#resolveStart?.()
    this.link?.close(exit)
  }
}
