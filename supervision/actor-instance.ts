import { Actor as NactActor } from "nact/lib/actor.js"
import type { CancelFunction } from "../common/host-network.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import type { Actor, Exit, MailboxLimits } from "./actor.ts"
import { CellContext } from "./context.ts"
import { describeThrown } from "./describe.ts"
import type { ChildSupervisor } from "./child-supervisor.ts"
import type { ActorTreeNode } from "./introspection.ts"
import type { ActorRuntime } from "./actor-runtime.ts"
import { type SystemMessage, Mailbox, canceledMessage } from "./mailbox.ts"
import type { ActorRef } from "./reference.ts"
import type { Runnable } from "./run-queue.ts"
import { snapshotActor } from "./tree-node.ts"

type AnyActor = Actor<unknown, unknown, unknown>

/** A `ChildSpec` with defaults applied and type parameters erased. */
export interface ResolvedChildSpec {
  readonly id: string
  readonly actor: AnyActor
  readonly config: unknown
  readonly isUrgent?: boolean | undefined
  readonly shutdownMs: number
  readonly mailbox?: MailboxLimits
  readonly started?: (child: ActorRef<unknown>) => unknown
  /** Called synchronously when `start` has succeeded. */
  readonly ready?: () => void
  /** Creates each instance, if it is not a plain `ActorInstance`. */
  readonly create?: (kernel: ActorRuntime, parent: ActorInstance, spec: ResolvedChildSpec) => ActorInstance
}

type Watcher = (exit: Exit) => void

/** The number of messages after which an actor yields, so that one full mailbox does not starve other actors. */
const maxMessagesPerRun = 32

/**
 * One run of an actor, from start to exit. Its phases are waiting → starting → running → stopping → dead. When it stops or
 * crashes, it waits for the current message handler, stops its children, and then calls the actor's `stop` function.
 */
export class ActorInstance extends NactActor implements Runnable {
  readonly kernel: ActorRuntime
  readonly spec: ResolvedChildSpec
  readonly parentCell: ActorInstance | undefined
  readonly location: string
  readonly uid: number
  readonly mailbox: Mailbox
  phase: "waiting" | "starting" | "running" | "stopping" | "dead" = "waiting"
  handled = 0
  /** An earlier actor with the same path that was removed but is still stopping. This actor starts once that actor has exited. */
  predecessor: ActorInstance | undefined
  exit: Exit | undefined
  family: ChildSupervisor | undefined
  readonly context: CellContext
  #state: unknown
  #hasStarted = false
  /** True while the actor's asynchronous `start` or `receive` function has not finished. */
  #isInFlight = false
  #isQueued = false
  #isDetached = false
  #cancelTimeout: CancelFunction | undefined
  #watchers: Set<Watcher> | undefined
  #crashWatchers: Set<Watcher> | undefined

  constructor(
    kernel: ActorRuntime,
    parent: ActorInstance | undefined,
    spec: ResolvedChildSpec,
    location: string,
    uid = kernel.nextUid(),
  ) {
    super(parent ?? kernel.tree, toNactName(spec.id), kernel.tree, undefined, {})
    this.kernel = kernel
    this.parentCell = parent
    this.spec = spec
    this.location = location
    this.uid = uid
    this.mailbox = new Mailbox(spec.mailbox)
    this.context = new CellContext(this)
  }

  /** True once the actor has begun to stop. It then accepts no more messages. */
  get isEnding(): boolean {
    return this.phase === "stopping" || this.phase === "dead"
  }

  /** Enqueues a message. It becomes a dead letter if the actor has stopped or the mailbox is full. */
  accept(message: unknown, isUrgent: boolean): void {
    if (this.isEnding) return this.kernel.deadLetter(this.ref(), message, "stopped")
    const overflow = this.mailbox.push(message, isUrgent)
    if (overflow !== undefined) this.kernel.deadLetter(this.ref(), overflow.dropped, "mailbox-full")
    this.#schedule()
  }

  post(letter: SystemMessage): void {
    if (this.isEnding) return
    this.mailbox.post(letter)
    this.#schedule()
  }

  ref(): ActorRef<unknown> {
    return { thread: this.kernel.thread, path: this.location, uid: this.uid }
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

  run(): void {
    this.#isQueued = false
    for (let left = maxMessagesPerRun; left > 0; left--) {
      if (this.phase !== "running" || this.#isInFlight || this.mailbox.length === 0) return
      this.#handleNext()
      if (!this.kernel.queue.mayContinue()) break
    }
    this.#schedule()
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
    this.kernel.topics.retract(this.location, reason === "crash" && before !== "starting")
    this.mailbox.drain((message) => this.kernel.deadLetter(this.ref(), message, "stopped"))
    if (reason === "crash") {
      this.kernel.log.error("actor crashed", { actor: this.location, kind: this.spec.actor.kind, error, stack })
      this.kernel.crashed?.(this.location, error ?? reason)
      const crashWatchers = this.#crashWatchers
      this.#crashWatchers = undefined
      for (const watcher of crashWatchers ?? []) this.#watchers?.delete(watcher)
      for (const watcher of crashWatchers ?? []) watcher(this.exit)
      this.context.abandonAsks()
    }
    if (!this.#isInFlight) return this.#unwind()
    if (before === "starting") this.abortStart()
    this.#cancelTimeout = this.kernel.environment.timers.after(this.spec.shutdownMs, () => {
      this.kernel.log.warn("an actor was stopped by force because it was still busy after its shutdown timeout", {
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

  /** Removes the actor from its parent in nact's actor tree, so that a new actor can use the same name. */
  detach(): void {
    if (this.#isDetached) return
    this.#isDetached = true
    if (this.parentCell === undefined) this.kernel.tree.childStopped(this)
    else this.parentCell.childStopped(this)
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
    this.end("crash", describeThrown(error), error instanceof Error ? error.stack : undefined)
  }

  // nact calls these two. They are overridden so that this class controls the actor's lifecycle.
  override initializeState(): void {}
  override stop(): void {
    this.end("normal")
  }

  #schedule(): void {
    if (this.#isQueued || this.phase !== "running" || this.#isInFlight || this.mailbox.length === 0) return
    this.#isQueued = true
    this.kernel.queue.push(this)
  }

  #handleNext(): void {
    try {
      const message = this.mailbox.take()
      if (message === canceledMessage) return
      this.handled++
      this.kernel.messages++
      const next = this.spec.actor.receive(this.#state, message, this.context)
      if (isPromise(next)) {
        this.#isInFlight = true
        next.then(
          (state) => this.#onHandled(state),
          (error: unknown) => this.#onFailed(error),
        )
        return
      }
      this.#state = next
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
    this.parentCell?.family?.onChildStarted(this)
    this.#schedule()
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
    else this.#schedule()
  }

  #onFailed(error: unknown): void {
    const isLate = this.isEnding
    if (isLate)
      this.kernel.log.warn("an actor failed while it was stopping", {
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
    if (this.family === undefined) this.#release()
    else this.family.stopAll(() => this.#release())
  }

  #release(): void {
    const { actor } = this.spec
    if (!this.#hasStarted || actor.stop === undefined) return this.#finishExit()
    try {
      const done: unknown = actor.stop(this.#state, this.context)
      if (!isPromise(done)) return this.#finishExit()
      this.#cancelTimeout = this.kernel.environment.timers.after(this.getStopTimeoutMs(), () => {
        this.kernel.log.warn("an actor did not finish its cleanup in time and is treated as stopped", {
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
    this.kernel.log.error("stop failed", { actor: this.location, error: describeThrown(error) })
    this.#finishExit()
  }

  #finishExit(): void {
    if (this.phase === "dead") return
    this.phase = "dead"
    this.#cancelTimeout?.()
    this.#state = undefined
    this.context.abandonAsks()
    this.detach()
    this.kernel.unregister(this)
    if (this.exit !== undefined) for (const watcher of this.#watchers ?? []) watcher(this.exit)
    this.#watchers = undefined
    const { parentCell } = this
    if (parentCell !== undefined) this.kernel.queue.pushFirst(() => parentCell.family?.onChildExited(this))
  }
}

export function isPromise(value: unknown): value is PromiseLike<unknown> {
  return typeof value === "object" && value !== null && "then" in value && typeof value.then === "function"
}

/** Escapes an ID, such as `default/web`, to a name that the actor library nact accepts. Distinct IDs stay distinct. */
function toNactName(id: string): string {
  return id.replace(/[^a-z0-9\-$_.+*'(),]/gi, (char) => `!${char.codePointAt(0)?.toString(16)}!`)
}
