import { Fifo } from "./fifo.ts"
import type { Environment } from "./environment.ts"

export interface Runnable {
  run(): void
}

/** The time for which actors may run before they yield to timers and sockets. */
const sliceMs = 2
/** The number of messages that actors handle between two checks of whether their time slice is over. */
const checkEvery = 4
const slowMs = 0.1

/** Schedules all actors of a thread in time slices, so that a flood of messages does not delay timers and sockets. */
export class RunQueue {
  readonly #environment: Environment
  readonly #ready = new Fifo<Runnable>()
  /** Actors with priority take every other turn, so that they neither wait for thousands of others nor starve them. */
  readonly #priority = new Fifo<Runnable>()
  #wasPriority = false
  /** The queued tasks that start or stop actors. They run before messages are handled, so that shutdown is fast under load. */
  readonly #lifecycle = new Fifo<Runnable>()
  #afterSlice: (() => void)[] = []
  #isArmed = false
  #sliceEndsMs = 0
  #isSliceOver = false
  #checkedMs = 0
  #untilCheck = 1

  constructor(environment: Environment) {
    this.#environment = environment
  }

  push(actor: Runnable, hasPriority: boolean): void {
    this.#add(actor, hasPriority ? this.#priority : this.#ready)
  }

  pushFirst(run: () => void): void {
    this.#add({ run }, this.#lifecycle)
  }

  #add(runnable: Runnable, lane: Fifo<Runnable>): void {
    if (this.#environment.shouldInterleave === true) {
      this.#environment.immediate(() => {
        runnable.run()
        this.#flush()
      })
      return
    }
    lane.push(runnable)
    this.#arm()
  }

  /** Calls `run` once, the next time this thread's actors yield to the event loop. Used to batch messages. */
  afterSlice(run: () => void): void {
    this.#afterSlice.push(run)
    this.#arm()
  }

  /** Returns true if this thread's actors may handle another message before they must yield to the event loop. */
  mayContinue(): boolean {
    if (this.#environment.shouldInterleave === true || this.#isSliceOver) return false
    // Read the clock only every few messages, because reading it takes longer than handling a typical message.
    if (--this.#untilCheck > 0) return true
    const nowMs = this.#environment.clock.monotonicMs()
    // Choose how many messages to handle before reading the clock again: only one if the recent messages were slow.
    this.#untilCheck = nowMs - this.#checkedMs > slowMs ? 1 : checkEvery
    this.#checkedMs = nowMs
    this.#isSliceOver = nowMs >= this.#sliceEndsMs
    return !this.#isSliceOver
  }

  #arm(): void {
    if (this.#isArmed) return
    this.#isArmed = true
    this.#environment.immediate(() => this.#drain())
  }

  #drain(): void {
    this.#checkedMs = this.#environment.clock.monotonicMs()
    this.#sliceEndsMs = this.#checkedMs + sliceMs
    this.#isSliceOver = false
    this.#untilCheck = 1
    do (this.#lifecycle.shift() ?? this.#nextActor())?.run()
    while (this.#hasWork() && this.mayContinue())
    this.#flush()
    this.#isArmed = false
    if (this.#hasWork() || this.#afterSlice.length > 0) this.#arm()
  }

  #nextActor(): Runnable | undefined {
    this.#wasPriority = this.#priority.length > 0 && (!this.#wasPriority || this.#ready.length === 0)
    return (this.#wasPriority ? this.#priority : this.#ready).shift()
  }

  #hasWork(): boolean {
    return this.#lifecycle.length > 0 || this.#priority.length > 0 || this.#ready.length > 0
  }

  #flush(): void {
    if (this.#afterSlice.length === 0) return
    const flush = this.#afterSlice
    this.#afterSlice = []
    for (const run of flush) run()
  }
}
