import { ipToBytes } from "../../protocols/ip.ts"
import type { GossipIndirectPing, GossipPing } from "../../protocols/memberlist/message.ts"
import {
  type GossipProtocolEvent,
  getNodeGossipEndpoint,
  gossipTableSizeLimits,
  type GossipMemberRecord,
} from "./state.ts"
import {
  takeNextPingSequenceNumber,
  pickRandom,
  sendWithPiggybackedGossip,
  setGossipProtocolTimer,
  getSourceFieldsForGossipPing,
  type GossipStateMachineContext,
} from "./step-context.ts"

type Target = Pick<GossipMemberRecord, "addr" | "port">

/**
 * The extra wait after a gossip ping times out.
 * The ack may have arrived unread, because Node.js runs timers before it reads sockets.
 */
const readMs = 5

/**
 * Checks whether a node responds now, by sending direct and indirect pings at once. The result does not affect membership.
 * `at` is the address to ping if the node is no longer in the member list.
 */
export function startOnDemandGossipMemberPing(
  context: GossipStateMachineContext,
  { id, node: name, at, timeoutMs }: Extract<GossipProtocolEvent, { kind: "verify" }>,
): void {
  const { draft } = context
  const target: Target | undefined = draft.nodes.get(name) ?? (at && { addr: ipToBytes(at.address), port: at.port })
  if (!target || name === draft.name || draft.verifications.size >= gossipTableSizeLimits.verifications)
    return void context.effects.push({ kind: "verified", id, outcome: "unknown" })
  const seqNo = takeNextPingSequenceNumber(context)
  draft.verifications.set(seqNo, id)
  const ping: GossipPing = { kind: "ping", node: name, seqNo, ...getSourceFieldsForGossipPing(context) }
  sendWithPiggybackedGossip(context, getNodeGossipEndpoint(target), ping)
  const relays = [...draft.nodes.values()].filter(
    (node) => node.state === "alive" && node.name !== draft.name && node.name !== name,
  )
  const { addr, port } = target
  const indirect: GossipIndirectPing = {
    kind: "indirect-ping",
    seqNo,
    target: addr,
    port,
    node: name,
    nack: false,
    ...getSourceFieldsForGossipPing(context),
  }
  for (const relay of pickRandom(relays, draft.settings.indirectChecks, context.random))
    sendWithPiggybackedGossip(context, getNodeGossipEndpoint(relay), indirect)
  setGossipProtocolTimer(context, `verify/${seqNo}`, timeoutMs - readMs)
}

/**
 * Handles the ack of an on-demand gossip ping, and reports the pinged member as alive. Returns false if `seqNo` does not belong
 * to such a ping.
 */
export function onMemberPingAck(context: GossipStateMachineContext, seqNo: number): boolean {
  const id = context.draft.verifications.get(seqNo)
  if (id === undefined) return false
  context.draft.verifications.delete(seqNo)
  context.effects.push({ kind: "cancel-timer", timer: `verify/${seqNo}` }, { kind: "verified", id, outcome: "alive" })
  return true
}

/** Waits briefly before a gossip ping counts as unanswered, in case the ack has arrived but has not been read yet. */
export function waitForLateGossipAck(context: GossipStateMachineContext, seqNo: number): void {
  if (context.draft.verifications.has(seqNo)) setGossipProtocolTimer(context, `unverified/${seqNo}`, readMs)
}

export function onMemberPingTimeout(context: GossipStateMachineContext, seqNo: number): void {
  const id = context.draft.verifications.get(seqNo)
  if (id === undefined) return
  context.draft.verifications.delete(seqNo)
  context.effects.push({ kind: "verified", id, outcome: "silent" })
}
