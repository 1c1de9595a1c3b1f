import type { Suspect } from "../../protocols/memberlist/message.ts"
import { endpointOf, isMember } from "./state.ts"
import { sendWithGossip, setTimer, type Turn } from "./turn.ts"

/*
 * A node that heard nobody for a while was cut off, and suspects everybody. When it is back, memberlist lets it spread
 * these suspicions, and addresses are taken from living nodes. Here such a node does not send the accusations that
 * still wait in its queue. And the nodes that it suspects get as much time to answer as it was cut off. What it wrongly
 * believes is corrected by the others.
 */

/**
 * Counts everything that another node has sent. In a ring that works, more than one message arrives in each interval.
 */
export function hearing(turn: Turn): void {
  const { draft, nowMs } = turn
  const silentMs = nowMs - draft.heardMs
  draft.heardMs = nowMs
  if (!Number.isFinite(silentMs) || silentMs <= silentIntervals * draft.settings.probeIntervalMs) return
  draft.queue = draft.queue.filter(({ accuses }) => !accuses)
  for (const [name, suspicion] of draft.suspicions) {
    const node = draft.nodes.get(name)
    if (node === undefined || !isMember(node)) continue
    const afterMs = Math.max(suspicion.minMs, suspicion.dueMs - nowMs)
    draft.suspicions.set(name, { ...suspicion, startedMs: nowMs, dueMs: nowMs + afterMs })
    setTimer(turn, `suspicion/${name}`, afterMs)
    const accused: Suspect = { kind: "suspect", node: name, from: draft.name, incarnation: node.incarnation }
    sendWithGossip(turn, endpointOf(node), accused)
  }
}

const silentIntervals = 3
