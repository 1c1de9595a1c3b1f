import { Actor as NactActor, type Envelope, type System } from "nact/lib/actor.js"
import type { MailboxLimits } from "./actor.ts"
import type { ActorTreeNode } from "./introspection.ts"
import type { Runnable, RunQueue } from "./run-queue.ts"

export const defaultMailboxLimits: MailboxLimits = { capacity: 10_000, overflow: "drop-newest" }

/** The number of messages after which an actor yields, so that one full mailbox does not starve other actors. */
const maxMessagesPerRun = 32

/** A message from the runtime: a timer fired, a topic changed, a watched actor exited, or a child started. */
export interface SystemMessage {
  /** Returns the message for the actor, or undefined if it is obsolete, for example after a timer was canceled. */
  open(): { readonly message: unknown } | undefined
}

/** Messages from the runtime are never dropped, and do not count toward the mailbox's capacity. */
export type Sender = "actor" | "runtime"

/**
 * A nact actor with a limit on its mailbox, which runs when the `RunQueue` gives it a turn. The top row is nact's:
 *
 *     dispatch ──busy──▶ mailbox ──▶ processNext ◀──────────────────────────┐
 *        │                               │                                  │
 *        └──────idle─────────────▶ handleMessage ──▶ RunQueue ──▶ run ──▶ receive
 */
export abstract class ScheduledActor extends NactActor<Sender> implements Runnable {
  readonly #queue: RunQueue
  readonly #limits: MailboxLimits
  readonly #hasPriority: boolean
  /** The message that nact has handed over, while it waits for the actor's turn. */
  #next: Envelope<Sender> | undefined
  #isScheduled = false
  /** The number of waiting messages that count toward the capacity. */
  #backlog = 0
  #refused = 0

  constructor(system: System, name: string, queue: RunQueue, limits = defaultMailboxLimits, hasPriority = false) {
    super(system, name, system)
    this.#queue = queue
    this.#limits = limits
    this.#hasPriority = hasPriority
    // nact holds all messages back until the actor has started and calls `processNext`.
    this.busy = true
  }

  /** Handles one message. Must call `processNext` when the actor is ready for another. */
  protected abstract receive(envelope: Envelope<Sender>): void

  /** Dispatches a message from an actor. Returns false if the mailbox was full, so that one message was dropped. */
  protected offer(message: unknown): boolean {
    if (this.#backlog < this.#limits.capacity) {
      this.#backlog++
      this.dispatch(message, "actor")
      return true
    }
    this.#refused++
    if (this.#limits.overflow === "drop-oldest") {
      this.dispatch(message, "actor")
      this.#dropOldest()
    }
    return false
  }

  post(letter: SystemMessage): void {
    if (!this.stopped) this.dispatch(letter, "runtime")
  }

  /** nact's version calls `setImmediate`, which has no time slices and which the simulator cannot order. */
  protected override handleMessage(message: unknown, sender: Sender): void {
    this.busy = true
    this.#next = { message, sender }
    this.#schedule()
  }

  run(): void {
    for (let left = maxMessagesPerRun; left > 0 && this.#next !== undefined; left--) {
      const envelope = this.#next
      this.#next = undefined
      if (envelope.sender === "actor") this.#backlog--
      this.receive(envelope)
      if (!this.#queue.mayContinue()) break
    }
    this.#isScheduled = false
    this.#schedule()
  }

  /** Empties the mailbox of an actor that is not running. Returns the messages from actors. */
  takeUnread(): unknown[] {
    const unread = [this.#next]
    while (this.mailbox.length > 0) unread.push(this.mailbox.shift())
    this.#next = undefined
    this.#backlog = 0
    return unread.flatMap((envelope) => (envelope?.sender === "actor" ? [envelope.message] : []))
  }

  snapshotMailbox(): ActorTreeNode["mailbox"] {
    const length = this.mailbox.length + (this.#next === undefined ? 0 : 1)
    return { length, capacity: this.#limits.capacity, refused: this.#refused }
  }

  #schedule(): void {
    if (this.#isScheduled || this.#next === undefined) return
    this.#isScheduled = true
    this.#queue.push(this, this.#hasPriority)
  }

  #dropOldest(): void {
    // If the oldest has left the mailbox already, its successor takes its place.
    if (this.#next?.sender === "actor") return this.processNext()
    let index = 0
    while (this.mailbox.peekAt(index)?.sender === "runtime") index++
    this.mailbox.removeOne(index)
  }
}
