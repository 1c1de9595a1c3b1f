import { memberlistLimits } from "../../protocols/memberlist/numbers.ts"

/** A message that waits to be gossiped, already encoded. */
export interface Broadcast {
  /** The deduplication key. A new gossip message replaces a queued message that has the same key. */
  readonly key: string
  readonly bytes: Uint8Array
  readonly transmits: number
  /** A sequence number that increases with each queued broadcast. */
  readonly order: number
  /** True if the message says that this node is leaving gossip. The node has left after the last retransmission. */
  readonly isLeave: boolean
  /** True if the message declares another node suspect or dead. */
  readonly isAccusation: boolean
}

const LENGTH_BYTES = 2
/** The maximum number of broadcasts that can be added to a gossip packet. A packet holds 255 messages, including the main one. */
const MAX_PARTS = memberlistLimits.compoundParts - 1

export interface BroadcastBatch {
  readonly messages: Uint8Array[]
  readonly queue: Broadcast[]
  /** The gossip broadcasts that reached the retransmit limit and were removed from the queue. */
  readonly finished: Broadcast[]
}

/**
 * Takes the queued broadcasts that fit into a packet, each at most once. Those that were sent least often come first, then
 * the longest, then the newest.
 */
export function takeBroadcasts(
  queue: readonly Broadcast[],
  budgetBytes: number,
  retransmitLimit: number,
): BroadcastBatch {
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
    ;(sent.transmits >= retransmitLimit ? finished : kept).push(sent)
  }
  return { messages, queue: kept, finished }
}
