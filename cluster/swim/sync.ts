import { computeBackoffMs } from "../../common/backoff.ts"
import type { PushPull, PushPullNode, GossipTcpMessage } from "../../protocols/memberlist/message.ts"
import { nodeState } from "../../protocols/memberlist/numbers.ts"
import { computePushPullDelayMs } from "./formulas.ts"
import { mergeRemoteState } from "./membership.ts"
import { isAddressedToSelf, onTcpPingResult } from "./probe.ts"
import { type GossipIpAndPort, getNodeEndpoint, isLive, type JoinRound, swimLimits, type SwimNode } from "./state.ts"
import { openStream, pickRandom, listPushPullNodes, rejectMessage, setTimer, type StepContext } from "./step-context.ts"

/** Starts the periodic exchange of member lists (push/pull) with a random member. */
export function onSyncTick(context: StepContext): void {
  const { draft, random } = context
  setTimer(context, "push-pull", computePushPullDelayMs(draft.settings.pushPullIntervalMs, draft.nodes.size))
  const others = [...draft.nodes.values()].filter((node) => node.state === "alive" && node.name !== draft.name)
  const [partner] = pickRandom(others, 1, random)
  if (partner) exchangeTables(context, partner)
}

/** Starts a push/pull (full state exchange) with the node now. */
export function syncWith(context: StepContext, nodeName: string): void {
  const node = context.draft.nodes.get(nodeName)
  if (node && isLive(node) && nodeName !== context.draft.name) exchangeTables(context, node)
}

/**
 * When a dead node returns, each gossip member decides at random whether to send it the member list.
 * On average, this many members do.
 */
const catchUpMembers = 8
const catchUpEveryMs = 1000

/**
 * Starts a push/pull (full state exchange) with a node that was considered dead, because both nodes have probably missed
 * updates. These exchanges are rate-limited.
 */
export function requestCatchUpSync(context: StepContext, nodeName: string): void {
  const { draft, nowMs, random } = context
  if (nowMs < draft.nextCatchUpMs || random.u32() % Math.max(1, draft.nodes.size) >= catchUpMembers) return
  draft.nextCatchUpMs = nowMs + catchUpEveryMs
  syncWith(context, nodeName)
}

const exchangeTables = (context: StepContext, partner: SwimNode): void =>
  openStream(
    context,
    { kind: "sync", peer: getNodeEndpoint(partner) },
    getNodeEndpoint(partner),
    buildPushPull(context, false),
    context.draft.settings.tcpTimeoutMs,
  )

const buildPushPull = (context: StepContext, join: boolean): PushPull => ({
  kind: "push-pull",
  join,
  nodes: listPushPullNodes(context),
  userState: new Uint8Array(),
})

/** Handles a request that another node sent on a gossip TCP connection. */
export function onGossipTcpRequest(context: StepContext, connectionId: string, message: GossipTcpMessage): void {
  if (message.kind === "push-pull") {
    // Reply with this node's member list first, before merging the sender's list into it.
    context.effects.push({ kind: "answer", exchange: connectionId, message: buildPushPull(context, message.join) })
    const error = mergeTable(context, message.nodes)
    if (error) rejectMessage(context, "incompatible-versions", error)
  } else if (message.kind === "ping" && isAddressedToSelf(context, message)) {
    context.effects.push({
      kind: "answer",
      exchange: connectionId,
      message: { kind: "ack", seqNo: message.seqNo, payload: undefined },
    })
  } else {
    context.effects.push({ kind: "close", exchange: connectionId })
    if (message.kind === "ping")
      rejectMessage(
        context,
        "not-for-me",
        `this node ignored a TCP gossip ping, because the ping is meant for another node, ${message.node}`,
      )
  }
}

/** Handles the outcome of a gossip TCP request that this node sent: either the reply, or the reason why none arrived. */
export function onStreamReply(
  context: StepContext,
  exchangeId: string,
  result: GossipTcpMessage | { kind: "nothing"; reason: string },
): void {
  const purpose = context.draft.exchanges.get(exchangeId)
  if (!purpose) return
  context.draft.exchanges.delete(exchangeId)
  if (purpose.kind === "ping") {
    return onTcpPingResult(context, purpose.seqNo, result.kind === "ack" && result.seqNo === purpose.seqNo)
  }
  let error: string | undefined
  if (result.kind === "push-pull") error = mergeTable(context, result.nodes, purpose.peer)
  else if (result.kind === "nothing") error = result.reason
  else if (result.kind === "error") error = `remote error: ${result.error}`
  else error = `unexpected reply ${result.kind}`
  if (purpose.kind === "join") onJoinResult(context, purpose.peer, error)
  else if (error && result.kind !== "nothing") rejectMessage(context, "incompatible-versions", error)
}

/**
 * Merges another node's gossip member list into this node's.
 * If the protocol versions are incompatible, only returns an error.
 */
function mergeTable(
  context: StepContext,
  nodes: readonly PushPullNode[],
  /** The IP address and port of the node that sent the member list. Set only if this node opened the connection. */
  remote?: GossipIpAndPort,
): string | undefined {
  const error = checkVersions(context, nodes)
  if (!error) mergeRemoteState(context, nodes, remote)
  return error
}

/** Returns an error message if a node's protocol or application version is outside the range that all live nodes support. */
function checkVersions(context: StepContext, remoteMembers: readonly PushPullNode[]): string | undefined {
  const all = [...listPushPullNodes(context), ...remoteMembers]
  for (const [label, at] of [
    ["protocol", 0],
    ["application", 3],
  ] as const) {
    let lowest = 0
    let highest = 255
    for (const { state, vsn } of all) {
      if (state !== nodeState.alive || !vsn?.length) continue
      lowest = Math.max(lowest, vsn[at] ?? 0)
      highest = Math.min(highest, vsn[at + 1] ?? 0)
    }
    for (const { name, vsn } of all) {
      const currentVersion = vsn?.[at + 2] ?? 0
      if (currentVersion < lowest || currentVersion > highest)
        return `node ${name} uses gossip ${label} version ${currentVersion}, but the live nodes have only versions ${lowest} to ${highest} in common`
    }
  }
  return undefined
}

/** Sets the peers that should be gossip members. This node keeps trying to join those that are not members yet. */
export function setPeers(context: StepContext, peers: readonly GossipIpAndPort[]): void {
  const { draft } = context
  const known = new Set(draft.peers.map(toEndpointKey))
  draft.peers = peers.slice(0, swimLimits.peers)
  draft.failedRounds = 0
  if (!draft.round) return runJoinRound(context)
  // Add the new gossip peers to the current round of join attempts. The next round could be a minute away.
  const added = listMissingPeers(context).filter((peer) => !known.has(toEndpointKey(peer)))
  const { waiting, expected } = draft.round
  advanceRound(context, { ...draft.round, waiting: [...waiting, ...added], expected: expected + added.length })
}

const RETRY_MS = 1000
/** The interval at which MetalLB's speakers try again to join the speakers that are missing from their gossip member list. */
const ROUND_MS = 60_000
const joinBackoff = { minMs: RETRY_MS, maxMs: ROUND_MS, jitter: 0.2 }

export function runJoinRound(context: StepContext): void {
  const { draft } = context
  // Postpone joining if this node has left gossip to restart the version number of its gossip state at 1.
  // The other members accept the lower number only after they have forgotten this node.
  if (draft.leaving === "away") return setTimer(context, "join", ROUND_MS)
  if (draft.leaving !== "no" || draft.round) return
  const waiting = listMissingPeers(context)
  if (waiting.length === 0) return setTimer(context, "join", ROUND_MS)
  draft.round = { waiting, active: 0, expected: waiting.length, joined: 0, errors: [] }
  advanceRound(context, draft.round)
}

function onJoinResult(context: StepContext, peer: GossipIpAndPort, error: string | undefined): void {
  const { round } = context.draft
  if (!round) return
  const errors = error ? [...round.errors, `${peer.address}:${peer.port}: ${error}`] : round.errors
  advanceRound(context, { ...round, active: round.active - 1, joined: round.joined + (error ? 0 : 1), errors })
}

function advanceRound(context: StepContext, round: JoinRound): void {
  const { draft, random } = context
  const stillMissing = new Set(listMissingPeers(context).map(toEndpointKey))
  let { waiting, active, joined } = round
  while (active < swimLimits.concurrentJoins) {
    const [peer, ...rest] = waiting
    if (!peer) break
    waiting = rest
    if (!stillMissing.has(toEndpointKey(peer))) {
      // The peer has joined in the meantime, or is no longer expected to join.
      // Count both cases as a success, because a failure would trigger a retry.
      joined++
      continue
    }
    active++
    openStream(context, { kind: "join", peer }, peer, buildPushPull(context, true), draft.settings.tcpTimeoutMs)
  }
  draft.round = { ...round, waiting, active, joined }
  if (active > 0) return
  draft.round = undefined
  const { expected, errors } = round
  context.effects.push({ kind: "join-ended", expected, joined, errors })
  draft.failedRounds = joined < expected ? draft.failedRounds + 1 : 0
  const delayMs =
    draft.failedRounds > 0 ? computeBackoffMs(joinBackoff, draft.failedRounds - 1, random.u32() / 2 ** 32) : ROUND_MS
  setTimer(context, "join", delayMs)
}

/** Returns the addresses of the nodes that should be in the gossip cluster, but have not joined, have left or are dead. */
function listMissingPeers(context: StepContext): GossipIpAndPort[] {
  const { nodes, peers, advertise } = context.draft
  const taken = new Set([...nodes.values()].filter(isLive).map((node) => toEndpointKey(getNodeEndpoint(node))))
  taken.add(toEndpointKey(advertise))
  return peers.filter((peer) => !taken.has(toEndpointKey(peer)))
}

const toEndpointKey = ({ address, port }: GossipIpAndPort): string => `${address} ${port}`
