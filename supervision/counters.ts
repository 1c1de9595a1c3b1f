import type { SystemCounters } from "./introspection.ts"

/** The actor and message counters of one thread. */
export interface ThreadCounters {
  readonly counters: SystemCounters
  readonly deadLetters: Readonly<Partial<Record<DeadLetterReason, number>>>
}

export const zeroCounters: ThreadCounters = {
  counters: { deadLetters: 0, restarts: 0, actors: 0, messages: 0 },
  deadLetters: {},
}

/** Adds up the actor counters of two threads. */
export function addCounters(a: ThreadCounters, b: ThreadCounters): ThreadCounters {
  const deadLetters = { ...a.deadLetters }
  for (const [reason, count] of Object.entries(b.deadLetters) as [DeadLetterReason, number][])
    deadLetters[reason] = (deadLetters[reason] ?? 0) + count
  return {
    counters: {
      deadLetters: Object.values(deadLetters).reduce((all, count) => all + count, 0),
      restarts: a.counters.restarts + b.counters.restarts,
      actors: a.counters.actors + b.counters.actors,
      messages: a.counters.messages + b.counters.messages,
    },
    deadLetters,
  }
}

export const deadLetterReasons = [
  "no-such-actor",
  /** The recipient has exited or restarted since the reference to it was created. */
  "stale",
  "stopped",
  "mailbox-full",
  /** Too many messages to the recipient's thread are still unacknowledged. */
  "thread-busy",
  /** The message contains a value that cannot cross threads, such as a function. */
  "not-cloneable",
  /** A reply arrived after the request for it (`ask`) had timed out. */
  "late-reply",
] as const

/** The reason that a message was not delivered. */
export type DeadLetterReason = (typeof deadLetterReasons)[number]
