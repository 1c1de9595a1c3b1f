import type { CancelFunction } from "../common/host-network.ts"
import { ActorInstance, type ResolvedChildSpec } from "./actor-instance.ts"
import { Fifo } from "./fifo.ts"
import { defaultPolicy, type SupervisorEffect, onExit, type SupervisedChild, type Supervisor } from "./policy.ts"

/** A supervisor starts child actors one by one. After this time, a slow child no longer holds up independent siblings. */
const siblingWaitMs = 5_000

interface Child extends SupervisedChild {
  readonly spec: ResolvedChildSpec
  failures: number
  readySinceMs: number | undefined
  restarts: number
  lastError: string | undefined
  /** The child's running actor. Undefined between an exit and the restart. */
  instance: ActorInstance | undefined
  /** The supervisor's pending restart of this child actor, which may restart its siblings too. Undefined if there is none. */
  plan: RestartPlan | undefined
}

interface RestartPlan {
  readonly start: readonly string[]
  readonly afterMs: number
}

/** Manages the children of one actor and performs the restarts that `onExit` decides. */
export class ChildSupervisor {
  readonly #owner: ActorInstance
  readonly #children = new Map<string, Child>()
  /** The child actors that have been removed but have not finished stopping. */
  readonly #leaving = new Set<ActorInstance>()
  /** The child actors that were removed but are still stopping, by child ID. Only the latest with each ID is listed. */
  readonly #leavingById = new Map<string, ActorInstance>()
  #supervisor: Supervisor
  readonly #toStart = new Fifo<ActorInstance>()
  #starting: ActorInstance | undefined
  #isStartScheduled = false
  #siblingWait: CancelFunction | undefined
  readonly #delays = new Set<CancelFunction>()
  #onStopped: (() => void) | undefined
  #toStop: Child[] = []

  constructor(owner: ActorInstance) {
    this.#owner = owner
    this.#supervisor = {
      policy: owner.spec.actor.supervision ?? defaultPolicy,
      children: this.#children,
      recentMs: [],
    }
  }

  /**
   * Adds a child and schedules its start.
   * @throws {Error} if the ID is empty or in use, or if the parent is stopping.
   */
  add(spec: ResolvedChildSpec): ActorInstance {
    const { location, runtime } = this.#owner
    const path = `${location}/${spec.id}`
    if (spec.id === "")
      throw new Error(`internal error: the actor ${location} cannot start another actor with an empty ID`)
    if (this.#onStopped !== undefined || this.#owner.phase === "dead")
      throw new Error(`internal error: cannot start the actor ${path}, because ${location} is stopping`)
    if (this.#children.has(spec.id) || runtime.isTaken(path))
      throw new Error(`internal error: the actor ${path} already exists`)
    const instance = this.#create(spec)
    instance.predecessor = this.#leavingById.get(spec.id)
    this.#children.set(spec.id, {
      spec,
      isUrgent: spec.isUrgent,
      failures: 0,
      readySinceMs: undefined,
      restarts: 0,
      lastError: undefined,
      instance,
      plan: undefined,
    })
    this.#enqueue(instance)
    return instance
  }

  /** Stops a child actor without restarting it. A new child can use the same ID immediately. */
  remove(id: string, uid = 0): void {
    const child = this.#children.get(id)
    if (child === undefined || (uid !== 0 && uid !== child.instance?.uid)) return
    this.#children.delete(id)
    const { instance } = child
    this.#owner.runtime.topics.retract(`${this.#owner.location}/${id}`, false)
    if (instance === undefined) return
    this.#leaving.add(instance)
    this.#leavingById.set(id, instance)
    instance.end("normal")
  }

  /** Handles a child whose `start` has succeeded: notifies the parent, and starts the next child. */
  onChildStarted(instance: ActorInstance): void {
    const child = this.#children.get(instance.spec.id)
    if (child?.instance === instance) {
      child.readySinceMs = this.#nowMs()
      const { started } = instance.spec
      if (started !== undefined) {
        const ref = { thread: instance.context.self.thread, path: instance.location, uid: 0 }
        this.#owner.post({ open: () => ({ message: started(ref) }) })
      }
    }
    this.#startNext(instance)
  }

  /** Handles the exit of a child, and applies the supervision policy to it. */
  onChildExited(instance: ActorInstance): void {
    if (this.#leaving.delete(instance) && this.#leavingById.get(instance.spec.id) === instance) {
      const predecessor = findLivePredecessor(instance.predecessor)
      if (predecessor === undefined) this.#leavingById.delete(instance.spec.id)
      else this.#leavingById.set(instance.spec.id, predecessor)
    }
    const child = this.#children.get(instance.spec.id)
    if (child?.instance === instance) {
      child.instance = undefined
      if (instance.exit?.error !== undefined) child.lastError = instance.exit.error
      if (this.#onStopped === undefined && child.plan === undefined) this.#decide(child, instance)
      child.readySinceMs = undefined
    }
    this.#startNext(instance)
    if (this.#onStopped !== undefined) this.#stopNext()
  }

  /** Stops all children in reverse start order, then calls `done`. */
  stopAll(done: () => void): void {
    this.#onStopped = done
    for (const cancel of this.#delays) cancel()
    this.#delays.clear()
    this.#toStop = [...this.#children.values()]
    this.#stopNext()
  }

  /** Yields all children, including those that await a restart or are still stopping. */
  *listChildren(): Iterable<Pick<Child, "spec" | "instance" | "restarts" | "lastError">> {
    for (const child of this.#children.values()) yield child
    for (const instance of this.#leaving) yield { spec: instance.spec, instance, restarts: 0, lastError: undefined }
  }

  #decide(child: Child, instance: ActorInstance): void {
    const { runtime } = this.#owner
    const exit = instance.exit ?? { reason: "normal" }
    const { id } = child.spec
    const [next, effects] = onExit(this.#supervisor, id, exit, this.#nowMs(), runtime.environment.random)
    this.#supervisor = next
    const stop = effects.find((effect) => effect.kind === "stop")?.ids ?? []
    for (const effect of effects) this.#perform(effect, child, stop)
  }

  #perform(effect: SupervisorEffect, child: Child, stop: readonly string[]): void {
    switch (effect.kind) {
      case "stop":
        return
      case "give-up":
        return this.#owner.end("crash", effect.error)
      case "start": {
        child.failures = effect.failures
        const plan: RestartPlan = { start: effect.ids, afterMs: effect.afterMs }
        for (const id of effect.ids) {
          const member = this.#children.get(id)
          if (member !== undefined) member.plan = plan
        }
        this.#owner.runtime.log.warn("restarting", {
          actor: `${this.#owner.location}/${child.spec.id}`,
          afterMs: Math.round(effect.afterMs),
          error: child.lastError,
        })
        this.#stopSiblings(plan, [...stop])
      }
    }
  }

  /** Stops, one by one, the sibling actors that must restart with a failed child. Then schedules the restart after its delay. */
  #stopSiblings(plan: RestartPlan, stop: string[]): void {
    if (this.#onStopped !== undefined) return
    for (let id = stop.shift(); id !== undefined; id = stop.shift()) {
      const child = this.#children.get(id)
      if (child?.plan !== plan || child.instance === undefined || child.instance.phase === "dead") continue
      child.instance.watch(() => this.#defer(() => this.#stopSiblings(plan, stop)))
      child.instance.end("normal")
      return
    }
    const cancel = this.#owner.runtime.environment.timers.after(plan.afterMs, () => {
      this.#delays.delete(cancel)
      this.#launch(plan)
    })
    this.#delays.add(cancel)
  }

  /** Queues the restart of the children in `plan`. The restart is skipped if the supervisor begins to stop in the meantime. */
  #launch(plan: RestartPlan): void {
    this.#defer(() => {
      if (this.#onStopped !== undefined || this.#owner.phase === "stopping") return
      for (const id of plan.start) {
        const child = this.#children.get(id)
        if (child?.plan !== plan) continue
        child.plan = undefined
        child.restarts++
        this.#owner.runtime.restarts++
        const instance = this.#create(child.spec)
        child.instance = instance
        if (child.isUrgent === true) instance.begin()
        else this.#enqueue(instance)
      }
    })
  }

  #create(spec: ResolvedChildSpec): ActorInstance {
    const { runtime, location } = this.#owner
    return runtime.register(
      spec.create?.(runtime, this.#owner, spec) ??
        new ActorInstance(runtime, this.#owner, spec, `${location}/${spec.id}`),
    )
  }

  #enqueue(instance: ActorInstance): void {
    this.#toStart.push(instance)
    this.#scheduleNextStart()
  }

  /** Starts the next queued child actor once the previous one is ready or has failed. */
  #scheduleNextStart(): void {
    if (this.#isStartScheduled || this.#starting !== undefined || this.#toStart.length === 0) return
    this.#isStartScheduled = true
    this.#defer(() => {
      this.#isStartScheduled = false
      const instance = this.#toStart.shift()
      if (instance === undefined) return
      const isRestartPlanned = this.#children.get(instance.spec.id)?.plan !== undefined
      if (instance.phase !== "waiting" || isRestartPlanned) return this.#scheduleNextStart()
      this.#starting = instance
      const predecessor = findLivePredecessor(instance.predecessor)
      instance.predecessor = undefined
      if (predecessor === undefined) instance.begin()
      else predecessor.watch(() => this.#defer(() => instance.begin()))
      if (this.#starting === instance && this.#supervisor.policy.strategy === "one_for_one")
        this.#siblingWait = this.#owner.runtime.environment.timers.after(siblingWaitMs, () => this.#startNext(instance))
    })
  }

  #startNext(instance: ActorInstance): void {
    if (this.#starting !== instance) return
    this.#siblingWait?.()
    this.#siblingWait = undefined
    this.#starting = undefined
    this.#scheduleNextStart()
  }

  #stopNext(): void {
    for (let last = this.#toStop.at(-1); last !== undefined; last = this.#toStop.at(-1)) {
      if (last.instance !== undefined) return last.instance.end("normal")
      this.#toStop.pop()
    }
    if (this.#leaving.size > 0) return
    this.#siblingWait?.()
    const done = this.#onStopped
    this.#onStopped = () => {}
    this.#children.clear()
    done?.()
  }

  #defer(run: () => void): void {
    this.#owner.runtime.queue.pushFirst(run)
  }

  #nowMs(): number {
    return this.#owner.runtime.environment.clock.monotonicMs()
  }
}

/**
 * Returns the newest instance of an actor that has not exited, searching from `instance` back through its predecessors.
 * An actor has several instances if it is removed and added again while the old instance is still stopping.
 */
function findLivePredecessor(instance: ActorInstance | undefined): ActorInstance | undefined {
  while (instance?.phase === "dead") instance = instance.predecessor
  return instance
}
