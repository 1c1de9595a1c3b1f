import type { MailboxLimits } from "./actor.ts"
import { Fifo } from "./fifo.ts"

export const defaultMailboxLimits: MailboxLimits = { capacity: 10_000, overflow: "drop-newest" }

/**
 * A message that the runtime sends to an actor when a timer fires, a watched actor exits or a child starts. The content is
 * built on delivery, so a timer that was cancelled meanwhile delivers nothing. These messages cannot flood a mailbox, so they
 * do not count against its capacity.
 */
export interface ActorSystemMessage {
  /** Builds the message to deliver. Returns undefined if its timer or watch was cancelled. */
  open(): { readonly message: unknown } | undefined
}

class Sealed {
  readonly letter: ActorSystemMessage
  constructor(letter: ActorSystemMessage) {
    this.letter = letter
  }
}

/** An actor's message queue, with an urgent and an ordinary lane. Each holds at most `capacity` messages. */
export class Mailbox {
  readonly capacity: number
  refused = 0
  readonly #shouldDropOldest: boolean
  readonly #ordinary = new Fifo<unknown>()
  #urgent: Fifo<unknown> | undefined
  /** The number of system messages in the ordinary lane. */
  #systemMessages = 0

  constructor(limits: MailboxLimits = defaultMailboxLimits) {
    this.capacity = limits.capacity
    this.#shouldDropOldest = limits.overflow === "drop-oldest"
  }

  get length(): number {
    return this.#ordinary.length + (this.#urgent?.length ?? 0)
  }

  /** Enqueues a message. If the lane is full, returns the message that was dropped. */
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

  post(letter: ActorSystemMessage): void {
    this.#systemMessages++
    this.#ordinary.push(new Sealed(letter))
  }

  /** Dequeues the next message. Returns `cancelledMessageMarker` for a cancelled system message. */
  take(): unknown {
    const lane = this.#urgent !== undefined && this.#urgent.length > 0 ? this.#urgent : this.#ordinary
    const item = lane.shift()
    if (!(item instanceof Sealed)) return item
    this.#systemMessages--
    const opened = item.letter.open()
    return opened === undefined ? cancelledMessageMarker : opened.message
  }

  /** Empties the mailbox and passes all but system messages to `onUnread`. */
  drain(onUnread: (message: unknown) => void): void {
    this.#systemMessages = 0
    for (const lane of [this.#urgent, this.#ordinary]) {
      for (let left = lane?.length ?? 0; left > 0; left--) {
        const item = lane?.shift()
        if (!(item instanceof Sealed)) onUnread(item)
      }
    }
  }

  /**
   * Drops the oldest message that an actor sent. Timer and exit notifications are never dropped; they move to the back of the
   * queue.
   */
  #dropOldestMessage(lane: Fifo<unknown>): { readonly dropped: unknown } | undefined {
    for (let count = lane.length; count > 0; count--) {
      const item = lane.shift()
      if (!(item instanceof Sealed)) return { dropped: item }
      lane.push(item)
    }
    return undefined
  }
}

export const cancelledMessageMarker = Symbol("nothing")
