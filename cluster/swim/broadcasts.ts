import { memberlistLimits } from "../../protocols/memberlist/numbers.ts"

/** A message that waits to be gossiped, already encoded. */
export interface Broadcast {
  /** A new broadcast replaces a queued one with the same key. */
  readonly key: string
  readonly bytes: Uint8Array
  readonly transmits: number
  /** The position of the broadcast in the order of queueing. */
  readonly order: number
  /** True for this node's leave message. The leave completes when it has been sent. */
  readonly isLeave: boolean
  /** True if the message declares another node suspect or dead. */
  readonly isAccusation: boolean
}

const LENGTH_BYTES = 2
/**
 * The maximum number of broadcasts in a compound message. One of its 255 parts is the message on which they are
 * piggybacked.
 */
const MAX_PARTS = memberlistLimits.compoundParts - 1

export interface BroadcastBatch {
  readonly messages: Uint8Array[]
  readonly queue: Broadcast[]
  /** Broadcasts that have been sent often enough, and have left the queue. */
  readonly finished: Broadcast[]
}

/**
 * Takes the broadcasts that fit into a packet, each at most once. They are ordered by fewest transmissions, then longest, then
 * newest.
 */
export function takeBroadcasts(queue: readonly Broadcast[], budgetBytes: number, limit: number): BroadcastBatch {
  const ordered = [...queue].sort(
    (a, b) => a.transmits - b.transmits || b.bytes.length - a.bytes.length || b.order - a.order,
  )
  let budget = budgetBytes
  const messages: Uint8Array[] = []
  const kept: Broadcast[] = []
  const finished: Broadcast[] = []
  for (const broadcast of ordered) {
    const cost = broadcast.bytes.length + LENGTH_BYTES
    if (cost > budget || messages.length === MAX_PARTS) {
      kept.push(broadcast)
      continue
    }
    budget -= cost
    messages.push(broadcast.bytes)
    const sent = { ...broadcast, transmits: broadcast.transmits + 1 }
    ;(sent.transmits >= limit ? finished : kept).push(sent)
  }
  return { messages, queue: kept, finished }
}
