import { channel } from "node:diagnostics_channel"
import type { Envelope } from "nact/lib/actor.js"
import type { CancelFunction } from "../common/host-network.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import type { Actor, Exit, MailboxLimits } from "./actor.ts"
import { InstanceContext } from "./context.ts"
import { describeThrown } from "./describe.ts"
import type { ChildSupervisor } from "./child-supervisor.ts"
import type { ActorTreeNode } from "./introspection.ts"
import type { ActorRuntime } from "./actor-runtime.ts"
import type { ActorRef } from "./reference.ts"
import { ScheduledActor, type Sender, type SystemMessage } from "./scheduled-actor.ts"
import { snapshotActor } from "./tree-node.ts"

type AnyActor = Actor<unknown, unknown, unknown>

/** A `ChildSpec` with defaults applied and type parameters erased. */
export interface ResolvedChildSpec {
  readonly id: string
  readonly actor: AnyActor
  readonly config: unknown
  readonly isUrgent?: boolean | undefined
  readonly hasPriority?: boolean
  readonly shutdownMs: number
  readonly mailbox?: MailboxLimits
  readonly started?: (child: ActorRef<unknown>) => unknown
  /** Called synchronously when `start` has succeeded. */
  readonly ready?: () => void
  /** Creates each instance, if it is not a plain `ActorInstance`. */
  readonly create?: (runtime: ActorRuntime, parent: ActorInstance, spec: ResolvedChildSpec) => ActorInstance
}

/** Gets each error that an actor throws. Tests subscribe, because a restart would hide the bug from them. */
const errors = channel("troupe:actor-error")

type Watcher = (exit: Exit) => void

/**
 * One run of an actor, from start to exit. Its phases are waiting → starting → running → stopping → dead. When it stops or
 * crashes, it waits for the current message handler, stops its children, and then calls the actor's `stop` function.
 */
export class ActorInstance extends ScheduledActor {
  readonly runtime: ActorRuntime
  readonly spec: ResolvedChildSpec
  readonly parentInstance: ActorInstance | undefined
  readonly location: string
  readonly uid: number
  phase: "waiting" | "starting" | "running" | "stopping" | "dead" = "waiting"
  handled = 0
  /** An earlier actor with the same path that was removed but is still stopping. This actor starts once that actor has exited. */
  predecessor: ActorInstance | undefined
  exit: Exit | undefined
  supervisor: ChildSupervisor | undefined
  readonly context: InstanceContext
  #state: unknown
  #hasStarted = false
  /** True while the actor's asynchronous `start` or `receive` function has not finished. */
  #isInFlight = false
  #cancelTimeout: CancelFunction | undefined
  #watchers: Set<Watcher> | undefined
  #crashWatchers: Set<Watcher> | undefined

  constructor(
    runtime: ActorRuntime,
    parent: ActorInstance | undefined,
    spec: ResolvedChildSpec,
    location: string,
    uid = runtime.nextUid(),
  ) {
    super(runtime.nact, String(uid), runtime.queue, spec.mailbox, spec.hasPriority)
    this.runtime = runtime
    this.parentInstance = parent
    this.spec = spec
    this.location = location
    this.uid = uid
    this.context = new InstanceContext(this)
  }

  /** True once the actor has begun to stop. It then accepts no more messages. */
  get isEnding(): boolean {
    return this.phase === "stopping" || this.phase === "dead"
  }

  /** Enqueues a message. It becomes a dead letter if the actor has stopped or the mailbox is full. */
  accept(message: unknown): void {
    if (this.isEnding) this.runtime.countDeadLetter("stopped")
    else if (!this.offer(message)) this.runtime.countDeadLetter("mailbox-full")
  }

  ref(): ActorRef<unknown> {
    return { thread: this.runtime.thread, path: this.location, uid: this.uid }
  }

  begin(): void {
    if (this.phase !== "waiting") return
    this.phase = "starting"
    try {
      const state = this.spec.actor.start(this.spec.config, this.context)
      if (!isPromise(state)) return this.#onStarted(state)
      this.#isInFlight = true
      state.then(
        (value) => (this.#isInFlight ? this.#onStarted(value) : this.#onLateStart(value)),
        (error: unknown) => this.#onFailed(error),
      )
    } catch (error) {
      this.#onFailed(error)
    }
  }

  /** Begins to stop the actor, unless it is already stopping. */
  end(reason: "normal" | "crash", error?: string, stack?: string): void {
    if (this.isEnding) return
    const before = this.phase
    this.phase = "stopping"
    this.stopped = true
    this.exit = omitUndefined({ path: this.location || "/", uid: this.uid, reason, error })
    this.context.cancelTimersAndWatches()
    // A durable value that makes `start` fail must not do so again.
    this.runtime.topics.retract(this.location, reason === "crash" && before !== "starting")
    for (const _ of this.takeUnread()) this.runtime.countDeadLetter("stopped")
    if (reason === "crash") {
      this.runtime.log.error("actor crashed", { actor: this.location, kind: this.spec.actor.kind, error, stack })
      this.runtime.crashed?.(this.location, error ?? reason)
      const crashWatchers = this.#crashWatchers
      this.#crashWatchers = undefined
      for (const watcher of crashWatchers ?? []) this.#watchers?.delete(watcher)
      for (const watcher of crashWatchers ?? []) watcher(this.exit)
      this.context.abandonAsks()
    }
    if (!this.#isInFlight) return this.#unwind()
    if (before === "starting") this.abortStart()
    this.#cancelTimeout = this.runtime.environment.timers.after(this.spec.shutdownMs, () => {
      this.runtime.log.warn("an actor was stopped by force because it was still busy after its shutdown timeout", {
        actor: this.location,
      })
      this.#isInFlight = false
      this.#unwind()
    })
  }

  /**
   * Calls `watcher` when the actor has exited. If `isEarly` is true, a crash is reported at once, before the actor has
   * cleaned up.
   */
  watch(watcher: Watcher, isEarly = false): CancelFunction {
    const sets = [(this.#watchers ??= new Set())]
    if (isEarly) sets.push((this.#crashWatchers ??= new Set()))
    for (const set of sets) set.add(watcher)
    return () => {
      for (const set of sets) set.delete(watcher)
    }
  }

  kill(reason: string): void {
    this.end("crash", reason)
  }

  /** Returns a snapshot of this actor and its descendants. */
  snapshotTree(restarts: number, lastError: string | undefined): Promise<ActorTreeNode> {
    return snapshotActor(this, restarts, lastError)
  }

  /** Called if the actor is stopped while `start` is pending. Subclasses can cancel the start. */
  protected abortStart(): void {}

  /** Returns how long to wait for the actor's `stop` function to finish. */
  protected getStopTimeoutMs(): number {
    return this.spec.shutdownMs
  }

  crash(error: unknown): void {
    errors.publish({ path: this.location, error })
    this.end("crash", describeThrown(error), error instanceof Error ? error.stack : undefined)
  }

  protected override receive(envelope: Envelope<Sender>): void {
    try {
      const opened = envelope.sender === "runtime" ? (envelope.message as SystemMessage).open() : envelope
      if (opened === undefined) return this.processNext()
      this.handled++
      this.runtime.messages++
      const next = this.spec.actor.receive(this.#state, opened.message, this.context)
      if (isPromise(next)) {
        this.#isInFlight = true
        next.then(
          (state) => this.#onHandled(state),
          (error: unknown) => this.#onFailed(error),
        )
        return
      }
      this.#state = next
      this.processNext()
    } catch (error) {
      this.crash(error)
    }
  }

  #onStarted(state: unknown): void {
    this.#isInFlight = false
    this.#state = state
    this.#hasStarted = true
    if (this.phase === "stopping") return this.#unwind()
    if (this.phase !== "starting") return
    this.phase = "running"
    this.spec.ready?.()
    this.parentInstance?.supervisor?.onChildStarted(this)
    this.processNext()
  }

  /**
   * Handles an actor whose `start` function finished only after the shutdown timeout. The actor's `stop` function is still
   * called, to release its resources.
   */
  #onLateStart(state: unknown): void {
    this.#state = state
    this.#hasStarted = true
    if (this.phase === "dead") this.#release()
  }

  #onHandled(state: unknown): void {
    if (!this.#isInFlight) return
    this.#isInFlight = false
    this.#state = state
    if (this.phase === "stopping") this.#unwind()
    else this.processNext()
  }

  #onFailed(error: unknown): void {
    const isLate = this.isEnding
    if (isLate)
      this.runtime.log.warn("an actor failed while it was stopping", {
        actor: this.location,
        error: describeThrown(error),
      })
    const wasInFlight = this.#isInFlight
    this.#isInFlight = false
    if (!isLate) this.crash(error)
    else if (wasInFlight) this.#unwind()
  }

  /** Stops the actor's children, calls the actor's `stop` function, and exits. No message handler is running at this point. */
  #unwind(): void {
    if (this.phase !== "stopping") return
    this.#cancelTimeout?.()
    this.#cancelTimeout = undefined
    if (this.supervisor === undefined) this.#release()
    else this.supervisor.stopAll(() => this.#release())
  }

  #release(): void {
    const { actor } = this.spec
    if (!this.#hasStarted || actor.stop === undefined) return this.#finishExit()
    try {
      const done: unknown = actor.stop(this.#state, this.context)
      if (!isPromise(done)) return this.#finishExit()
      this.#cancelTimeout = this.runtime.environment.timers.after(this.getStopTimeoutMs(), () => {
        this.runtime.log.warn("an actor did not finish its cleanup in time and is treated as stopped", {
          actor: this.location,
        })
        this.#finishExit()
      })
      done.then(
        () => this.#finishExit(),
        (error: unknown) => this.#onStopFailed(error),
      )
    } catch (error) {
      this.#onStopFailed(error)
    }
  }

  #onStopFailed(error: unknown): void {
    this.runtime.log.error("stop failed", { actor: this.location, error: describeThrown(error) })
    this.#finishExit()
  }

  #finishExit(): void {
    if (this.phase === "dead") return
    this.phase = "dead"
    this.#cancelTimeout?.()
    this.#state = undefined
    this.context.abandonAsks()
    this.runtime.unregister(this)
    if (this.exit !== undefined) for (const watcher of this.#watchers ?? []) watcher(this.exit)
    this.#watchers = undefined
    const { parentInstance } = this
    if (parentInstance !== undefined) this.runtime.queue.pushFirst(() => parentInstance.supervisor?.onChildExited(this))
  }
}

export function isPromise(value: unknown): value is PromiseLike<unknown> {
  return typeof value === "object" && value !== null && "then" in value && typeof value.then === "function"
}
