import {
  type GossipAck,
  encodeGossipUdpMessage,
  type GossipIndirectPing,
  type GossipIndirectPingNack,
  type GossipPing,
  type GossipMemberSuspectMessage,
} from "../../protocols/memberlist/message.ts"
import { encodeGossipCompoundMessage } from "../../protocols/memberlist/wrapping.ts"
import { adjustOwnGossipHealthScore } from "./health.ts"
import { removeLongDeadGossipMembers, onGossipMemberSuspectMessage } from "./membership.ts"
import { onMemberPingAck } from "./verify.ts"
import {
  formatGossipNodeAddress,
  type GossipIpAndPort,
  getNodeGossipEndpoint,
  isAliveOrSuspect,
  gossipTableSizeLimits,
  type GossipMemberRecord,
} from "./state.ts"
import {
  takeNextPingSequenceNumber,
  openGossipStream,
  pickRandom,
  rejectGossipMessage,
  sendWithPiggybackedGossip,
  setGossipProtocolTimer,
  shuffle,
  getSourceFieldsForGossipPing,
  type GossipStateMachineContext,
} from "./step-context.ts"

/** Runs at a fixed interval and starts the next SWIM probe. If a probe is still running, the next one waits for its end. */
export function onGossipMemberProbeTick(context: GossipStateMachineContext): void {
  const { draft, nowMs } = context
  const { probeIntervalMs } = draft.settings
  const lateMs = Math.max(0, nowMs - draft.nextProbeMs)
  draft.nextProbeMs += (Math.floor(lateMs / probeIntervalMs) + 1) * probeIntervalMs
  setGossipProtocolTimer(context, "probe", draft.nextProbeMs - nowMs)
  if (draft.probe) draft.isProbeDue = true
  else probeNext(context)
}

/** Probes the next gossip member. At the end of a round, removes long-dead members and shuffles the probe order. */
function probeNext(context: GossipStateMachineContext): void {
  const { draft } = context
  let considered = 0
  while (considered < draft.ring.length) {
    const name = draft.ring[draft.ringIndex]
    if (name === undefined) {
      removeLongDeadGossipMembers(context)
      shuffle(draft.ring, context.random)
      draft.ringIndex = 0
      considered++
      continue
    }
    draft.ringIndex++
    considered++
    const node = draft.nodes.get(name)
    if (node && name !== draft.name && isAliveOrSuspect(node)) return probe(context, node)
  }
}

function probe(context: GossipStateMachineContext, target: GossipMemberRecord): void {
  const { draft, nowMs } = context
  const { probeIntervalMs, probeTimeoutMs } = draft.settings
  const seqNo = takeNextPingSequenceNumber(context)
  const durationMs = probeIntervalMs * (draft.score + 1)
  const { name, incarnation } = target
  const counts = { nacksExpected: 0, nacksReceived: 0, hasTcpAck: false }
  draft.probe = { target: name, incarnation, seqNo, deadlineMs: nowMs + durationMs, ...counts }
  const ping: GossipPing = { kind: "ping", node: name, seqNo, ...getSourceFieldsForGossipPing(context) }
  if (target.state === "suspect") {
    // Send a gossip `suspect` message with the ping, so that the target learns that it is suspected and can refute that.
    const accusation: GossipMemberSuspectMessage = { kind: "suspect", node: name, incarnation, from: draft.name }
    const payload = encodeGossipCompoundMessage([encodeGossipUdpMessage(ping), encodeGossipUdpMessage(accusation)])
    context.effects.push({
      kind: "send",
      to: getNodeGossipEndpoint(target),
      payload,
      hasChecksum: supportsGossipChecksum(target),
    })
  } else sendWithPiggybackedGossip(context, getNodeGossipEndpoint(target), ping)
  setGossipProtocolTimer(context, "probe-timeout", probeTimeoutMs)
  setGossipProtocolTimer(context, "probe-deadline", durationMs)
}

/** Handles a gossip member that has not answered a UDP ping in time: asks other members to ping it, and also pings it by TCP. */
export function onDirectPingTimeout(context: GossipStateMachineContext): void {
  const { draft, nowMs } = context
  const { probe } = draft
  const target = probe && draft.nodes.get(probe.target)
  if (!probe || !target) return
  const { seqNo, deadlineMs } = probe
  const others = [...draft.nodes.values()].filter(
    (node) => node.state === "alive" && node.name !== draft.name && node.name !== target.name,
  )
  let nacksExpected = 0
  for (const relay of pickRandom(others, draft.settings.indirectChecks, context.random)) {
    const nack = getMaxProtocolVersion(relay) >= 4
    if (nack) nacksExpected++
    const { addr, port, name } = target
    sendWithPiggybackedGossip(context, getNodeGossipEndpoint(relay), {
      kind: "indirect-ping",
      seqNo,
      target: addr,
      port,
      node: name,
      nack,
      ...getSourceFieldsForGossipPing(context),
    })
  }
  draft.probe = { ...probe, nacksExpected }
  if (!draft.settings.disableTcpPings && getMaxProtocolVersion(target) >= 3) {
    const ping: GossipPing = { kind: "ping", node: target.name, seqNo, ...getSourceFieldsForGossipPing(context) }
    openGossipStream(context, { kind: "ping", seqNo }, getNodeGossipEndpoint(target), ping, deadlineMs - nowMs)
  }
}

export function handleGossipProbeTimeout(context: GossipStateMachineContext): void {
  const { draft, nowMs } = context
  const { probe } = draft
  if (!probe) return
  const { target, incarnation, deadlineMs, nacksExpected, nacksReceived, hasTcpAck } = probe
  if (hasTcpAck) {
    context.effects.push({ kind: "late-success", node: target })
    return endProbe(context, -1)
  }
  // If the deadline timer is late by more than one probe interval, this process was paused. Do not suspect the probed node.
  if (nowMs - deadlineMs > draft.settings.probeIntervalMs) return endProbe(context, 1)
  onGossipMemberSuspectMessage(context, { kind: "suspect", node: target, incarnation, from: draft.name })
  // Members that relay a ping send a nack if it fails.
  // Missing nacks suggest a local network fault, so lengthen this node's probe timeouts.
  endProbe(context, nacksExpected > 0 ? nacksExpected - nacksReceived : 1)
}

function endProbe(context: GossipStateMachineContext, scoreChange: number): void {
  const { draft } = context
  adjustOwnGossipHealthScore(context, scoreChange)
  draft.probe = undefined
  for (const timer of ["probe-timeout", "probe-deadline"]) context.effects.push({ kind: "cancel-timer", timer })
  if (!draft.isProbeDue) return
  draft.isProbeDue = false
  probeNext(context)
}

/** Handles the ack of a gossip ping. The ack is matched to its ping by sequence number only. */
export function onGossipAck(context: GossipStateMachineContext, { seqNo }: GossipAck): void {
  const { draft } = context
  if (draft.probe?.seqNo === seqNo) return endProbe(context, -1)
  if (onMemberPingAck(context, seqNo)) return
  const relay = draft.relays.get(seqNo)
  if (!relay) return
  draft.relays.delete(seqNo)
  context.effects.push({ kind: "cancel-timer", timer: `relay/${seqNo}` })
  sendWithPiggybackedGossip(context, relay.requester, { kind: "ack", seqNo: relay.requesterSeqNo, payload: undefined })
}

export function onGossipIndirectPingNack(context: GossipStateMachineContext, { seqNo }: GossipIndirectPingNack): void {
  const { probe } = context.draft
  if (probe?.seqNo === seqNo)
    context.draft.probe = { ...probe, nacksReceived: Math.min(probe.nacksExpected, probe.nacksReceived + 1) }
}

export function onGossipTcpPingResult(context: GossipStateMachineContext, seqNo: number, hasAck: boolean): void {
  const { probe } = context.draft
  if (hasAck && probe?.seqNo === seqNo) context.draft.probe = { ...probe, hasTcpAck: true }
}

export function onGossipPing(context: GossipStateMachineContext, ping: GossipPing, from: GossipIpAndPort): void {
  if (!isAddressedToSelf(context, ping))
    return rejectGossipMessage(
      context,
      "not-for-me",
      `this node ignored a gossip ping from ${from.address}, because the ping is meant for another node, ${ping.node}`,
    )
  sendWithPiggybackedGossip(context, getReplyEndpoint(ping, from), {
    kind: "ack",
    seqNo: ping.seqNo,
    payload: undefined,
  })
}

export const isAddressedToSelf = (context: GossipStateMachineContext, ping: GossipPing): boolean =>
  ping.node === "" || ping.node === context.draft.name

/** Pings a node on behalf of another member. */
export function onGossipIndirectPingRequest(
  context: GossipStateMachineContext,
  request: GossipIndirectPing,
  from: GossipIpAndPort,
): void {
  const { draft, nowMs } = context
  const address = formatGossipNodeAddress(request.target ?? new Uint8Array())
  if (address === "")
    return rejectGossipMessage(
      context,
      "bad-address",
      `${from.address} asked this node to relay a gossip ping to an invalid address`,
    )
  if (draft.relays.size >= gossipTableSizeLimits.relays)
    return rejectGossipMessage(context, "relays-full", from.address)
  const { probeTimeoutMs } = draft.settings
  const seqNo = takeNextPingSequenceNumber(context)
  const { nack, node } = request
  const requester = getReplyEndpoint(request, from)
  draft.relays.set(seqNo, {
    requester,
    requesterSeqNo: request.seqNo,
    needsNack: nack,
    deadlineMs: nowMs + probeTimeoutMs,
  })
  const to = { address, port: request.port === 0 ? draft.advertise.port : request.port }
  sendWithPiggybackedGossip(context, to, { kind: "ping", node, seqNo, ...getSourceFieldsForGossipPing(context) })
  // The member that requested this ping may want a negative acknowledgment (nack) if the target does not answer. Set the timer
  // to 80% of the timeout in that case, so that the nack arrives while that member is still waiting.
  setGossipProtocolTimer(context, `relay/${seqNo}`, nack ? 0.8 * probeTimeoutMs : probeTimeoutMs)
}

export function onGossipIndirectPingTimer(context: GossipStateMachineContext, seqNo: number): void {
  const { draft, nowMs } = context
  const relay = draft.relays.get(seqNo)
  if (!relay) return
  if (!relay.needsNack) return void draft.relays.delete(seqNo)
  // Notify the member that requested this indirect ping that the pinged node has not replied yet. A late reply is still forwarded.
  sendWithPiggybackedGossip(context, relay.requester, { kind: "nack", seqNo: relay.requesterSeqNo })
  draft.relays.set(seqNo, { ...relay, needsNack: false })
  setGossipProtocolTimer(context, `relay/${seqNo}`, relay.deadlineMs - nowMs)
}

/** Returns where to send the reply to a gossip ping: the source that the ping names, or else the datagram's source. */
function getReplyEndpoint(
  { sourceAddr, sourcePort }: GossipPing | GossipIndirectPing,
  from: GossipIpAndPort,
): GossipIpAndPort {
  const address = formatGossipNodeAddress(sourceAddr ?? new Uint8Array())
  return address === "" || sourcePort === 0 ? from : { address, port: sourcePort }
}

const getMaxProtocolVersion = (node: GossipMemberRecord): number => node.vsn[1] ?? 0
/** Returns true if the node supports memberlist protocol version 5, which added checksums to UDP packets. */
export const supportsGossipChecksum = (node: GossipMemberRecord): boolean => getMaxProtocolVersion(node) >= 5
