import type { ServiceKey } from "../../config/objects.ts"
import type { ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { AllocatorInternalMessage } from "./messages.ts"

const deadlineMs = 5_000
/** The API server ends every request after a minute, also those of an earlier leader. */
const maxOutageMs = 60_000

export interface DeadlineMessage {
  readonly kind: "barrier-due" | "barrier-renewed"
  readonly half: 1 | 2
  /** Tells the messages of a deadline from those of the one that it has replaced. */
  readonly startMs: number
}

/**
 * Limits how long unwritable Services hold up a new leader (`decisions/allocation/barrier.ts`). A slow or absent API server must not
 * use up the time, so each half of it ends with a renewal of the Lease. The first proves that the barriers could be sent, and the
 * second that a later write has overtaken them.
 */
export class BarrierDeadline {
  readonly #context: ActorContext<DeadlineMessage>
  readonly #renewLease: () => Promise<void>
  /** The Services whose barrier is not written yet, each with the allocator that waits for it. */
  readonly #pending = new Map<ServiceKey, ActorRef<AllocatorInternalMessage>>()
  #addedMs = 0
  #startMs = 0

  constructor(context: ActorContext<DeadlineMessage>, renewLease = async () => {}) {
    this.#context = context
    this.#renewLease = renewLease
  }

  add(key: ServiceKey, allocator: ActorRef<AllocatorInternalMessage>): void {
    this.#pending.set(key, allocator)
    this.#addedMs = this.#nowMs
    this.#restart(0)
  }

  /** With `isProgress`, the time starts anew, because the other barriers may only have been queued behind this one. */
  remove(key: ServiceKey, isProgress = false): void {
    if (this.#pending.delete(key) && isProgress) this.#restart(0)
  }

  /** Starts the time anew with the next attempt, because the API server has not judged the Service. */
  onOutage(key: ServiceKey, retryMs: number): void {
    if (this.#pending.has(key) && this.#nowMs - this.#addedMs < maxOutageMs) this.#restart(retryMs)
  }

  giveUp(key: ServiceKey): void {
    const allocator = this.#pending.get(key)
    this.#pending.delete(key)
    if (allocator !== undefined) this.#context.send(allocator, { kind: "barrier-failed", key })
  }

  receive({ kind, half, startMs }: DeadlineMessage): void {
    if (startMs !== this.#startMs || this.#pending.size === 0) return
    const context = this.#context
    if (kind === "barrier-due")
      void this.#renewLease().then(() => context.send(context.self, { kind: "barrier-renewed", half, startMs }))
    else if (half === 1) context.timers.set("barrier", deadlineMs / 2, { kind: "barrier-due", half: 2, startMs })
    else for (const key of this.#pending.keys()) this.giveUp(key)
  }

  #restart(delayMs: number): void {
    const startMs = (this.#startMs = Math.max(this.#startMs, this.#nowMs + delayMs))
    this.#context.timers.set("barrier", startMs - this.#nowMs + deadlineMs / 2, {
      kind: "barrier-due",
      half: 1,
      startMs,
    })
  }

  get #nowMs(): number {
    return this.#context.environment.clock.monotonicMs()
  }
}
