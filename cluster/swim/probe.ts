import {
  type GossipAck,
  encodeMessage,
  type IndirectPing,
  type Nack,
  type GossipPing,
  type SuspectMessage,
} from "../../protocols/memberlist/message.ts"
import { encodeCompound } from "../../protocols/memberlist/wrapping.ts"
import { adjustHealthScore } from "./health.ts"
import { countSilence } from "./isolation.ts"
import { reapDeadNodes, onSuspect } from "./membership.ts"
import { onVerifyAck } from "./verify.ts"
import { formatNodeAddress, type GossipIpAndPort, getNodeEndpoint, isLive, swimLimits, type SwimNode } from "./state.ts"
import {
  takeNextSeqNo,
  openStream,
  pickRandom,
  rejectMessage,
  sendWithGossip,
  setTimer,
  shuffle,
  getPingSource,
  type StepContext,
} from "./step-context.ts"

/** Runs at a fixed interval and starts the next SWIM probe. If a probe is still running, the next one waits for its end. */
export function onProbeTick(context: StepContext): void {
  const { draft, nowMs } = context
  const { probeIntervalMs } = draft.settings
  const lateMs = Math.max(0, nowMs - draft.nextProbeMs)
  draft.nextProbeMs += (Math.floor(lateMs / probeIntervalMs) + 1) * probeIntervalMs
  setTimer(context, "probe", draft.nextProbeMs - nowMs)
  countSilence(context)
  if (draft.probe) draft.isProbeDue = true
  else probeNext(context)
}

/** Probes the next gossip member. At the end of a round, removes long-dead members and shuffles the probe order. */
function probeNext(context: StepContext): void {
  const { draft } = context
  let considered = 0
  while (considered < draft.ring.length) {
    const name = draft.ring[draft.ringIndex]
    if (name === undefined) {
      reapDeadNodes(context)
      shuffle(draft.ring, context.random)
      draft.ringIndex = 0
      considered++
      continue
    }
    draft.ringIndex++
    considered++
    const node = draft.nodes.get(name)
    if (node && name !== draft.name && isLive(node)) return probe(context, node)
  }
}

function probe(context: StepContext, target: SwimNode): void {
  const { draft, nowMs } = context
  const { probeIntervalMs, probeTimeoutMs } = draft.settings
  const seqNo = takeNextSeqNo(context)
  const durationMs = probeIntervalMs * (draft.score + 1)
  const { name, incarnation } = target
  const counts = { nacksExpected: 0, nacksReceived: 0, hasTcpAck: false }
  draft.probe = { target: name, incarnation, seqNo, deadlineMs: nowMs + durationMs, ...counts }
  const ping: GossipPing = { kind: "ping", node: name, seqNo, ...getPingSource(context) }
  if (target.state === "suspect") {
    // Send a gossip `suspect` message with the ping, so that the target learns that it is suspected and can refute that.
    const accusation: SuspectMessage = { kind: "suspect", node: name, incarnation, from: draft.name }
    const payload = encodeCompound([encodeMessage(ping), encodeMessage(accusation)])
    context.effects.push({
      kind: "send",
      to: getNodeEndpoint(target),
      payload,
      hasChecksum: supportsChecksum(target),
    })
  } else sendWithGossip(context, getNodeEndpoint(target), ping)
  setTimer(context, "probe-timeout", probeTimeoutMs)
  setTimer(context, "probe-deadline", durationMs)
}

/** Handles a gossip member that has not answered a UDP ping in time: asks other members to ping it, and also pings it by TCP. */
export function onProbeTimeout(context: StepContext): void {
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
    sendWithGossip(context, getNodeEndpoint(relay), {
      kind: "indirect-ping",
      seqNo,
      target: addr,
      port,
      node: name,
      nack,
      ...getPingSource(context),
    })
  }
  draft.probe = { ...probe, nacksExpected }

  if (!draft.settings.disableTcpPings && getMaxProtocolVersion(target) >= 3) {
    const ping: GossipPing = { kind: "ping", node: target.name, seqNo, ...getPingSource(context) }
    openStream(context, { kind: "ping", seqNo }, getNodeEndpoint(target), ping, deadlineMs - nowMs)
  }
}

export function onProbeDeadline(context: StepContext): void {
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
  onSuspect(context, { kind: "suspect", node: target, incarnation, from: draft.name })
  // Members that relay a ping send a nack if it fails.
  // Missing nacks suggest a local network fault, so lengthen this node's probe timeouts.
  endProbe(context, nacksExpected > 0 ? nacksExpected - nacksReceived : 1)
}

function endProbe(context: StepContext, scoreChange: number): void {
  const { draft } = context
  adjustHealthScore(context, scoreChange)
  draft.probe = undefined
  for (const timer of ["probe-timeout", "probe-deadline"]) context.effects.push({ kind: "cancel-timer", timer })
  if (!draft.isProbeDue) return
  draft.isProbeDue = false
  probeNext(context)
}

/** Handles the ack of a gossip ping. The ack is matched to its ping by sequence number only. */
export function onAck(context: StepContext, { seqNo }: GossipAck): void {
  const { draft } = context
  if (draft.probe?.seqNo === seqNo) return endProbe(context, -1)
  if (onVerifyAck(context, seqNo)) return
  const relay = draft.relays.get(seqNo)
  if (!relay) return
  draft.relays.delete(seqNo)
  context.effects.push({ kind: "cancel-timer", timer: `relay/${seqNo}` })
  sendWithGossip(context, relay.requester, { kind: "ack", seqNo: relay.requesterSeqNo, payload: undefined })
}

export function onNack(context: StepContext, { seqNo }: Nack): void {
  const { probe } = context.draft
  if (probe?.seqNo === seqNo)
    context.draft.probe = { ...probe, nacksReceived: Math.min(probe.nacksExpected, probe.nacksReceived + 1) }
}

export function onTcpPingResult(context: StepContext, seqNo: number, hasAck: boolean): void {
  const { probe } = context.draft
  if (hasAck && probe?.seqNo === seqNo) context.draft.probe = { ...probe, hasTcpAck: true }
}

export function onPing(context: StepContext, ping: GossipPing, from: GossipIpAndPort): void {
  if (!isAddressedToSelf(context, ping))
    return rejectMessage(
      context,
      "not-for-me",
      `this node ignored a gossip ping from ${from.address}, because the ping is meant for another node, ${ping.node}`,
    )
  sendWithGossip(context, getReplyEndpoint(ping, from), {
    kind: "ack",
    seqNo: ping.seqNo,
    payload: undefined,
  })
}

export const isAddressedToSelf = (context: StepContext, ping: GossipPing): boolean =>
  ping.node === "" || ping.node === context.draft.name

/** Pings a node on behalf of another member. */
export function onIndirectPing(context: StepContext, request: IndirectPing, from: GossipIpAndPort): void {
  const { draft, nowMs } = context
  const address = formatNodeAddress(request.target ?? new Uint8Array())
  if (address === "")
    return rejectMessage(
      context,
      "bad-address",
      `${from.address} asked this node to relay a gossip ping to an invalid address`,
    )
  if (draft.relays.size >= swimLimits.relays) return rejectMessage(context, "relays-full", from.address)
  const { probeTimeoutMs } = draft.settings
  const seqNo = takeNextSeqNo(context)
  const { nack, node } = request
  const requester = getReplyEndpoint(request, from)
  draft.relays.set(seqNo, {
    requester,
    requesterSeqNo: request.seqNo,
    needsNack: nack,
    deadlineMs: nowMs + probeTimeoutMs,
  })
  const to = { address, port: request.port === 0 ? draft.advertise.port : request.port }
  sendWithGossip(context, to, { kind: "ping", node, seqNo, ...getPingSource(context) })
  // The member that requested this ping may want a negative acknowledgment (nack) if the target does not answer. Set the timer
  // to 80% of the timeout in that case, so that the nack arrives while that member is still waiting.
  setTimer(context, `relay/${seqNo}`, nack ? 0.8 * probeTimeoutMs : probeTimeoutMs)
}

export function onRelayTimer(context: StepContext, seqNo: number): void {
  const { draft, nowMs } = context
  const relay = draft.relays.get(seqNo)
  if (!relay) return
  if (!relay.needsNack) return void draft.relays.delete(seqNo)
  // Notify the member that requested this indirect ping that the pinged node has not replied yet. A late reply is still forwarded.
  sendWithGossip(context, relay.requester, { kind: "nack", seqNo: relay.requesterSeqNo })
  draft.relays.set(seqNo, { ...relay, needsNack: false })
  setTimer(context, `relay/${seqNo}`, relay.deadlineMs - nowMs)
}

/** Returns where to send the reply to a gossip ping: the source that the ping names, or else the datagram's source. */
function getReplyEndpoint(
  { sourceAddr, sourcePort }: GossipPing | IndirectPing,
  from: GossipIpAndPort,
): GossipIpAndPort {
  const address = formatNodeAddress(sourceAddr ?? new Uint8Array())
  return address === "" || sourcePort === 0 ? from : { address, port: sourcePort }
}

const getMaxProtocolVersion = (node: SwimNode): number => node.vsn[1] ?? 0
/** Returns true if the node supports memberlist protocol version 5, which added checksums to UDP packets. */
export const supportsChecksum = (node: SwimNode): boolean => getMaxProtocolVersion(node) >= 5
