import type { MailboxLimits } from "./actor.ts"
import { Fifo } from "./fifo.ts"

export const defaultMailboxLimits: MailboxLimits = { capacity: 10_000, overflow: "drop-newest" }

/** A notification to an actor that a timer fired, a watched actor exited, or a child actor started. */
export interface SystemMessage {
  /** Returns the message for the actor, or undefined if it is obsolete, for example after a timer was canceled. */
  open(): { readonly message: unknown } | undefined
}

class Sealed {
  readonly letter: SystemMessage
  constructor(letter: SystemMessage) {
    this.letter = letter
  }
}

/** An actor's mailbox, with one queue for urgent messages and one for ordinary ones. Each holds up to `capacity` messages. */
export class Mailbox {
  readonly capacity: number
  refused = 0
  readonly #shouldDropOldest: boolean
  readonly #ordinary = new Fifo<unknown>()
  #urgent: Fifo<unknown> | undefined
  /** The number of queued timer and lifecycle events. They do not count toward the mailbox's size limit. */
  #systemMessages = 0

  constructor(limits: MailboxLimits = defaultMailboxLimits) {
    this.capacity = limits.capacity
    this.#shouldDropOldest = limits.overflow === "drop-oldest"
  }

  get length(): number {
    return this.#ordinary.length + (this.#urgent?.length ?? 0)
  }

  /** Enqueues a message. If the queue is full, one message is dropped and returned. */
  push(message: unknown, isUrgent: boolean): { readonly dropped: unknown } | undefined {
    const lane = isUrgent ? (this.#urgent ??= new Fifo()) : this.#ordinary
    const systemMessages = isUrgent ? 0 : this.#systemMessages
    if (lane.length - systemMessages < this.capacity) {
      lane.push(message)
      return undefined
    }
    this.refused++
    if (!this.#shouldDropOldest) return { dropped: message }
    lane.push(message)
    return this.#dropOldestMessage(lane)
  }

  post(letter: SystemMessage): void {
    this.#systemMessages++
    this.#ordinary.push(new Sealed(letter))
  }

  /** Dequeues the next message. Returns `canceledMessage` for a canceled notification, such as a timer event. */
  take(): unknown {
    const lane = this.#urgent !== undefined && this.#urgent.length > 0 ? this.#urgent : this.#ordinary
    const item = lane.shift()
    if (!(item instanceof Sealed)) return item
    this.#systemMessages--
    const opened = item.letter.open()
    return opened === undefined ? canceledMessage : opened.message
  }

  /** Empties the mailbox. Calls `onUnread` for each message, except for runtime notifications such as timer events. */
  drain(onUnread: (message: unknown) => void): void {
    this.#systemMessages = 0
    for (const lane of [this.#urgent, this.#ordinary]) {
      for (let left = lane?.length ?? 0; left > 0; left--) {
        const item = lane?.shift()
        if (!(item instanceof Sealed)) onUnread(item)
      }
    }
  }

  /** Drops the oldest message in the queue. Timer and lifecycle events are never dropped. */
  #dropOldestMessage(lane: Fifo<unknown>): { readonly dropped: unknown } | undefined {
    for (let count = lane.length; count > 0; count--) {
      const item = lane.shift()
      if (!(item instanceof Sealed)) return { dropped: item }
      lane.push(item)
    }
    return undefined
  }
}

export const canceledMessage = Symbol("canceled message")
