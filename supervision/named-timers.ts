import type { CancelFunction } from "../common/host-network.ts"
import type { ActorInstance } from "./actor-instance.ts"

interface Timer {
  message: unknown
  readonly periodMs: number | undefined
  /** The time beyond which `debounce` does not postpone this timer. */
  readonly deadlineMs: number | undefined
  dueMs: number
  cancel: CancelFunction
  /** True if this timer has fired, and its message still waits in the actor's mailbox. */
  isQueued: boolean
}

/**
 * Timers that send a message to their own actor. A queued message is discarded if its timer was reset or cancelled, so
 * actors never see stale timers.
 */
export class NamedTimers {
  readonly #instance: ActorInstance
  readonly #timers = new Map<string, Timer>()
  /** When each throttle last returned true. */
  #passedMs: Map<string, number> | undefined

  constructor(instance: ActorInstance) {
    this.#instance = instance
  }

  set(name: string, delayMs: number, message: unknown): void {
    this.#start(name, delayMs, undefined, message)
  }

  /**
   * Starts a periodic timer without drift. A tick is skipped while the previous one is still queued.
   * @throws {RangeError} if the period is not positive.
   */
  every(name: string, periodMs: number, message: unknown): void {
    if (!(periodMs > 0)) throw new RangeError(`the period of timer ${name} must be positive, got ${periodMs} ms`)
    this.#start(name, periodMs, periodMs, message)
  }

  throttle(name: string, intervalMs: number, retry: unknown): boolean {
    this.#passedMs ??= new Map()
    const dueMs = (this.#passedMs.get(name) ?? -Infinity) + intervalMs
    const waitMs = dueMs - this.#nowMs()
    if (waitMs > 0) {
      const pending = this.#timers.get(name)
      // A flood must not cost a new timer for each message.
      if (pending !== undefined && Math.abs(pending.dueMs - dueMs) < 1) pending.message = retry
      else this.set(name, waitMs, retry)
      return false
    }
    this.cancel(name)
    this.#passedMs.set(name, this.#nowMs())
    return true
  }

  debounce(name: string, delayMs: number, maxMs: number, message: unknown): void {
    const nowMs = this.#nowMs()
    const deadlineMs = this.#timers.get(name)?.deadlineMs
    if (deadlineMs !== undefined && nowMs + delayMs > deadlineMs) return
    this.#start(name, delayMs, undefined, message, deadlineMs ?? nowMs + maxMs)
  }

  cancel(name: string): void {
    this.#timers.get(name)?.cancel()
    this.#timers.delete(name)
  }

  cancelAll(): void {
    for (const timer of this.#timers.values()) timer.cancel()
    this.#timers.clear()
  }

  #start(name: string, delayMs: number, periodMs: number | undefined, message: unknown, deadlineMs?: number): void {
    this.cancel(name)
    if (this.#instance.isEnding) return
    const dueMs = this.#nowMs() + delayMs
    const timer: Timer = { message, periodMs, deadlineMs, dueMs, cancel: () => {}, isQueued: false }
    this.#timers.set(name, timer)
    this.#arm(name, timer)
  }

  #arm(name: string, timer: Timer): void {
    timer.cancel = this.#instance.runtime.environment.timers.after(Math.max(0, timer.dueMs - this.#nowMs()), () => {
      if (!timer.isQueued) {
        timer.isQueued = true
        this.#instance.post({ open: () => this.#open(name, timer) })
      }
      if (timer.periodMs === undefined) return
      const missed = Math.max(0, Math.floor((this.#nowMs() - timer.dueMs) / timer.periodMs))
      timer.dueMs += (missed + 1) * timer.periodMs
      this.#arm(name, timer)
    })
  }

  #open(name: string, timer: Timer): { readonly message: unknown } | undefined {
    if (this.#timers.get(name) !== timer) return undefined
    timer.isQueued = false
    if (timer.periodMs === undefined) this.#timers.delete(name)
    return { message: timer.message }
  }

  #nowMs(): number {
    return this.#instance.runtime.environment.clock.monotonicMs()
  }
}
