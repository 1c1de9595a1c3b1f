import { ipToBytes } from "../../protocols/ip.ts"
import type { IndirectPing, GossipPing } from "../../protocols/memberlist/message.ts"
import { type SwimEvent, getNodeEndpoint, swimLimits, type SwimNode } from "./state.ts"
import { takeNextSeqNo, pickRandom, sendWithGossip, setTimer, getPingSource, type StepContext } from "./step-context.ts"

type Target = Pick<SwimNode, "addr" | "port">

/**
 * The extra wait after a gossip ping times out.
 * The ack may have arrived unread, because Node.js runs timers before it reads sockets.
 */
const readMs = 5

/**
 * Checks whether a node responds now, by sending direct and indirect pings at once. The result does not affect membership.
 * `at` is the address to ping if the node is no longer in the member list.
 */
export function verifyMember(
  context: StepContext,
  { id, node: name, at, timeoutMs }: Extract<SwimEvent, { kind: "verify" }>,
): void {
  const { draft } = context
  const target: Target | undefined = draft.nodes.get(name) ?? (at && { addr: ipToBytes(at.address), port: at.port })
  if (!target || name === draft.name || draft.verifications.size >= swimLimits.verifications)
    return void context.effects.push({ kind: "verified", id, outcome: "unknown" })
  const seqNo = takeNextSeqNo(context)
  draft.verifications.set(seqNo, id)
  const ping: GossipPing = { kind: "ping", node: name, seqNo, ...getPingSource(context) }
  sendWithGossip(context, getNodeEndpoint(target), ping)
  const relays = [...draft.nodes.values()].filter(
    (node) => node.state === "alive" && node.name !== draft.name && node.name !== name,
  )
  const { addr, port } = target
  const indirect: IndirectPing = {
    kind: "indirect-ping",
    seqNo,
    target: addr,
    port,
    node: name,
    nack: false,
    ...getPingSource(context),
  }
  for (const relay of pickRandom(relays, draft.settings.indirectChecks, context.random))
    sendWithGossip(context, getNodeEndpoint(relay), indirect)
  setTimer(context, `verify/${seqNo}`, timeoutMs - readMs)
}

/**
 * Handles the ack of an on-demand gossip ping, and reports the pinged member as alive. Returns false if `seqNo` does not belong
 * to such a ping.
 */
export function onVerifyAck(context: StepContext, seqNo: number): boolean {
  const id = context.draft.verifications.get(seqNo)
  if (id === undefined) return false
  context.draft.verifications.delete(seqNo)
  context.effects.push({ kind: "cancel-timer", timer: `verify/${seqNo}` }, { kind: "verified", id, outcome: "alive" })
  return true
}

/** Waits briefly before a gossip ping counts as unanswered, in case the ack has arrived but has not been read yet. */
export function onVerifyTimer(context: StepContext, seqNo: number): void {
  if (context.draft.verifications.has(seqNo)) setTimer(context, `unverified/${seqNo}`, readMs)
}

export function onVerifyTimeout(context: StepContext, seqNo: number): void {
  const id = context.draft.verifications.get(seqNo)
  if (id === undefined) return
  context.draft.verifications.delete(seqNo)
  context.effects.push({ kind: "verified", id, outcome: "silent" })
}
