import { find as findNact } from "nact/lib/system-map.js"
import { start as startNact } from "nact/lib/system.js"
import type { Log } from "../common/log.ts"
import type { CancelFunction } from "../common/host-network.ts"
import type { ChildSpec, Exit, ThreadSpec, AskResult } from "./actor.ts"
import { ActorInstance, type ResolvedChildSpec } from "./actor-instance.ts"
import { type DeadLetterReason, zeroCounters, addCounters, type ThreadCounters } from "./counters.ts"
import { ChildSupervisor } from "./child-supervisor.ts"
import type { ActorRef } from "./reference.ts"
import { RunQueue } from "./run-queue.ts"
import { defaultWatchdog, createThreadSpec } from "./thread-host.ts"
import type { Environment } from "./environment.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { err, ok } from "../common/result.ts"
import { Topics } from "./topics.ts"

/** The channel to another thread. */
export interface ThreadLink {
  send(to: ActorRef<never>, message: unknown): void
  watch(target: ActorRef<never>, onExit: (exit: Exit) => void, isEarly: boolean): CancelFunction
  kill(path: string, reason: string): Promise<boolean>
}

export interface ActorRuntimeOptions {
  readonly thread: string
  readonly environment: Environment
  readonly log: Log
  readonly crashed?: ((path: string, error: string) => void) | undefined
  /** The first unique actor ID (`uid`) that this thread assigns. Each thread uses a different range of IDs. */
  readonly uidBase: number
}

const defaultShutdownMs = 5_000
const replySuffix = "#ask"

/** The actor runtime of one thread. It registers actors, routes messages and counts dead letters. */
export class ActorRuntime {
  readonly thread: string
  readonly environment: Environment
  readonly log: Log
  readonly queue: RunQueue
  readonly topics = new Topics()
  /** To nact, all actors of the thread are children of this system, named by `uid`. `ChildSupervisor` has the tree. */
  readonly nact = findNact(startNact().name)
  /** The root supervisor, which is the parent of all top-level actors. If it crashes, the actor system stops. */
  readonly guardian: ActorInstance
  readonly deadLetters = new Map<DeadLetterReason, number>()
  messages = 0
  restarts = 0
  /** The channels to the child threads, keyed by the path of each thread's top-level actor. */
  readonly threads = new Map<string, ThreadLink>()
  /** The channel to the parent thread, and the path of this thread's top-level actor. Undefined in the main thread. */
  uplink: { readonly link: ThreadLink; readonly rootPath: string } | undefined
  /** The latest counters from each child thread, keyed by the `uid` of the actor that runs in that thread. */
  readonly threadCounters = new Map<number, ThreadCounters>()
  #retired: ThreadCounters = zeroCounters
  readonly crashed: ActorRuntimeOptions["crashed"]
  readonly #instances = new Map<string, ActorInstance>()
  readonly #asks = new Map<number, (reply: unknown) => void>()
  #uid: number
  #actors = 0

  constructor(options: ActorRuntimeOptions) {
    this.thread = options.thread
    this.environment = options.environment
    this.log = options.log
    this.crashed = options.crashed
    this.#uid = options.uidBase
    this.queue = new RunQueue(options.environment)
    const guardian: ResolvedChildSpec = {
      id: "root",
      actor: { kind: "system", start: () => undefined, receive: (state) => state },
      config: undefined,
      shutdownMs: defaultShutdownMs,
    }
    this.guardian = new ActorInstance(this, undefined, guardian, "")
    this.guardian.begin()
  }

  nextUid(): number {
    return ++this.#uid
  }

  isTaken(path: string): boolean {
    return this.#instances.get(path)?.isEnding === false
  }

  spawn<C, S, M>(parent: ActorInstance, child: ChildSpec<C, S, M, unknown>): ActorRef<M> {
    const { id, actor, config, shutdownMs = defaultShutdownMs, isUrgent, hasPriority, mailbox, started } = child
    const instance = this.#getSupervisor(parent).add(
      omitUndefined({ id, actor, config, isUrgent, hasPriority, shutdownMs, mailbox, started }),
    )
    return { thread: this.thread, path: instance.location, uid: 0 }
  }

  spawnThread<M>(parent: ActorInstance, thread: ThreadSpec<M, unknown>): ActorRef<M> {
    const { id, entry, shutdownMs = defaultShutdownMs, isUrgent, started } = thread
    const common = { id, config: entry.config, isUrgent, shutdownMs, started }
    if (entry.kind === "inline")
      return this.spawn<unknown, unknown, M>(parent, omitUndefined({ ...common, actor: entry.actor }))
    const liveness = thread.liveness ?? defaultWatchdog
    const instance = this.#getSupervisor(parent).add(createThreadSpec({ ...common, url: entry.url, liveness }))
    return { thread: id, path: instance.location, uid: 0 }
  }

  register(instance: ActorInstance): ActorInstance {
    this.#instances.set(instance.location, instance)
    this.#actors++
    return instance
  }

  unregister(instance: ActorInstance): void {
    this.nact.childStopped(instance)
    if (this.#instances.get(instance.location) === instance) this.#instances.delete(instance.location)
    if (instance !== this.guardian) this.#actors--
  }

  deliver(to: ActorRef<never>, message: unknown): void {
    const instance = this.#instances.get(to.path)
    if (instance === undefined) return this.#deliverReplyOrForward(to, message)
    if (to.uid !== 0 && to.uid !== instance.uid) return this.countDeadLetter("stale")
    instance.accept(message)
  }

  countDeadLetter(reason: DeadLetterReason): void {
    this.deadLetters.set(reason, (this.deadLetters.get(reason) ?? 0) + 1)
  }

  /**
   * Calls `onExit` once when the target actor exits, or immediately if the actor does not exist.
   * @param isEarly Report a crash immediately, without waiting for the actor to clean up.
   */
  watch(target: ActorRef<never>, onExit: (exit: Exit) => void, isEarly = false): CancelFunction {
    const instance = this.#instances.get(target.path)
    if (instance !== undefined && (target.uid === 0 || target.uid === instance.uid)) {
      if (!(isEarly && instance.exit?.reason === "crash")) return instance.watch(onExit, isEarly)
      onExit(instance.exit)
      return () => {}
    }
    const link = instance === undefined ? this.#findLink(target.path) : undefined
    if (link !== undefined) return link.watch(target, onExit, isEarly)
    onExit({ path: target.path, uid: target.uid, reason: "gone" })
    return () => {}
  }

  /** Sends a request to an actor and waits for the reply. The request fails if the actor exits or the timeout expires. */
  ask<M, R>(
    from: string,
    to: ActorRef<M>,
    createRequest: (replyTo: ActorRef<R>) => M,
    timeoutMs: number,
    /** Holds one cancel function for each of the caller's unanswered requests, including this request. */
    pending: Set<CancelFunction>,
  ): Promise<AskResult<R>> {
    return new Promise((resolve) => {
      const uid = this.nextUid()
      const message = createRequest({ thread: this.thread, path: from + replySuffix, uid })

      let cleanups: CancelFunction[] = []
      const settle = (outcome: AskResult<R>) => {
        if (!this.#asks.delete(uid)) return
        for (const cancel of cleanups) cancel()
        pending.delete(abandon)
        resolve(outcome)
      }
      const fail = (exit: Exit) => settle(err({ kind: "exit", exit }))
      const abandon = () =>
        fail({
          path: to.path,
          uid: to.uid,
          reason: "gone",
          error: `the actor ${from} stopped while it was waiting for a reply from ${to.path}`,
        })

      this.#asks.set(uid, (reply) => settle(ok(reply as R)))
      pending.add(abandon)
      const cancelWatch = this.watch(to, fail, true)
      if (!this.#asks.has(uid)) return
      cleanups = [cancelWatch, this.environment.timers.after(timeoutMs, () => settle(err({ kind: "timeout" })))]
      this.deliver(to, message)
    })
  }

  async kill(path: string, reason: string): Promise<boolean> {
    const instance = this.#instances.get(path)
    if (instance === undefined) return (await this.#findLink(path)?.kill(path, reason)) ?? false
    if (instance.phase === "stopping") return false
    instance.kill(reason)
    return true
  }

  /** Returns the counters of this thread plus those last reported by current and former child threads. */
  sumCounters(): ThreadCounters {
    const threads = [...this.threadCounters.values(), this.#retired]
    const counters = { deadLetters: 0, restarts: this.restarts, actors: this.#actors, messages: this.messages }
    const own = { counters, deadLetters: Object.fromEntries(this.deadLetters) }
    return [...threads, own].reduce(addCounters, zeroCounters)
  }

  /** Adds the counters of a thread that has exited to the totals. Its actor count is left out, because those actors are gone. */
  retire(uid: number): void {
    const last = this.threadCounters.get(uid)
    if (last === undefined) return
    this.threadCounters.delete(uid)
    this.#retired = addCounters(this.#retired, { ...last, counters: { ...last.counters, actors: 0 } })
  }

  /** Calls `onEnded` when the root supervisor and all other actors have exited. */
  onEnd(onEnded: (exit: Exit) => void): void {
    const { exit } = this.guardian
    if (this.guardian.phase === "dead" && exit !== undefined) return onEnded(exit)
    this.guardian.watch((exit) => {
      this.nact.stop()
      onEnded(exit)
    })
  }

  #getSupervisor(parent: ActorInstance): ChildSupervisor {
    return (parent.supervisor ??= new ChildSupervisor(parent))
  }

  #deliverReplyOrForward(to: ActorRef<never>, message: unknown): void {
    const isReply = to.path.endsWith(replySuffix)
    if (isReply) {
      const reply = this.#asks.get(to.uid)
      if (reply !== undefined) return reply(message)
    }
    const link = this.#findLink(isReply ? to.path.slice(0, -replySuffix.length) : to.path)
    if (link !== undefined) link.send(to, message)
    else this.countDeadLetter(isReply ? "late-reply" : "no-such-actor")
  }

  /** Returns the channel to the child or parent thread that is the next hop to the actor at `path`, or undefined if none is. */
  #findLink(path: string): ThreadLink | undefined {
    if (this.threads.size > 0) {
      for (let at = path; at !== ""; at = at.slice(0, Math.max(0, at.lastIndexOf("/")))) {
        const link = this.threads.get(at)
        if (link !== undefined) return link
      }
    }
    if (this.uplink === undefined) return undefined
    const { link, rootPath } = this.uplink
    return path === rootPath || path.startsWith(`${rootPath}/`) ? undefined : link
  }
}
