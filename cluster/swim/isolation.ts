import type { SuspectMessage } from "../../protocols/memberlist/message.ts"
import { onDead } from "./membership.ts"
import { getNodeEndpoint, isLive } from "./state.ts"
import { sendWithGossip, setTimer, type StepContext } from "./step-context.ts"

/**
 * A node that loses its network wrongly suspects that all other gossip members have failed.
 * This file keeps those suspicions from causing failovers when the network returns.
 */

/**
 * Records that a gossip message has arrived. After a long silence, this node was probably cut off from the network, so
 * it gives the members that it suspects more time to respond.
 */
export function recordInboundTraffic(context: StepContext): void {
  const { draft, nowMs } = context
  const silentMs = nowMs - draft.lastReceivedMs
  draft.lastReceivedMs = nowMs
  draft.silentTicks = 0
  if (!Number.isFinite(silentMs) || silentMs <= silentIntervals * draft.settings.probeIntervalMs) return
  // This node was probably cut off. So drop its queued claims that other members have failed.
  // MetalLB sends them, which causes needless failovers.
  draft.queue = draft.queue.filter(({ isAccusation }) => !isAccusation)
  for (const [name, suspicion] of draft.suspicions) {
    const node = draft.nodes.get(name)
    if (node === undefined || !isLive(node)) continue
    const afterMs = Math.max(suspicion.minMs, suspicion.dueMs - nowMs)
    draft.suspicions.set(name, { ...suspicion, startedMs: nowMs, dueMs: nowMs + afterMs })
    setTimer(context, `suspicion/${name}`, afterMs)
    const accused: SuspectMessage = {
      kind: "suspect",
      node: name,
      from: draft.name,
      incarnation: node.incarnation,
    }
    sendWithGossip(context, getNodeEndpoint(node), accused)
  }
}

const silentIntervals = 3
/** Longer than a switch's port takes to forward again under the classic spanning tree protocol, which is 30 s. */
const loneIntervals = 31

/**
 * Gives up all members once none has been heard for `loneIntervals`. A node that reaches none probes only one in eight intervals, so
 * the last survivor of a large cluster would otherwise take minutes. Heartbeats must agree. Without them, all nodes would
 * announce every address after an outage of the switch.
 */
export function countSilence(context: StepContext): void {
  const { draft } = context
  if (draft.silentTicks++ < loneIntervals || !draft.isAlone) return
  for (const { name, incarnation } of [...draft.nodes.values()].filter(isLive))
    if (name !== draft.name) onDead(context, { kind: "dead", node: name, from: draft.name, incarnation })
  // The others may still hear this node, and would believe it.
  draft.queue = draft.queue.filter(({ isAccusation }) => !isAccusation)
}
