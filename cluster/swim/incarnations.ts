import type { GossipIncarnationTokenBucket, GossipMemberRecord } from "./state.ts"

/**
 * A gossip member refutes a suspicion by raising its 32-bit incarnation number. A forged suspicion with the maximum number could
 * never be refuted. This module therefore limits how fast incarnation numbers may grow.
 */

/** The highest incarnation that is sent or accepted. memberlist would wrap to 0 and then be ignored. */
export const maxGossipIncarnationNumber = 0xffff_0000
/**
 * The highest incarnation number (the version of a node's gossip state) that is accepted when the node's previous
 * number is unknown.
 */
const maxInitialIncarnation = 0x8000_0000
/** How fast a gossip incarnation number may grow. At this rate, an attacker needs months to exhaust the 32-bit range. */
const perSecond = 100
const burst = 1000
/**
 * A safety margin for this node's incarnation number (the version of its gossip state). The number stays this far below
 * the highest value that other members accept, so that this node can still raise it to deny a false failure report.
 */
const reserve = 500

const computeAvailableTokens = ({ incarnationBudget }: GossipMemberRecord, nowMs: number): number =>
  Math.min(burst, incarnationBudget.tokens + ((nowMs - incarnationBudget.atMs) / 1000) * perSecond)

/**
 * Returns how much further a node's incarnation number (the version of its gossip state) may grow after it reaches
 * `incarnation`. The growth is rate-limited.
 */
export function updateGossipIncarnationTokenBucket(
  node: GossipMemberRecord | undefined,
  incarnation: number,
  nowMs: number,
): GossipIncarnationTokenBucket {
  const full: GossipIncarnationTokenBucket = { tokens: burst, atMs: nowMs }
  if (!node || incarnation <= node.incarnation) return node?.incarnationBudget ?? full
  const tokens = computeAvailableTokens(node, nowMs) - (incarnation - node.incarnation)
  return tokens < 0 ? full : { tokens, atMs: nowMs }
}

/**
 * Returns the highest incarnation number (the version of a node's gossip state) to accept for the node `memberName`.
 * @param isFromTrustedSource True if the number came over a TCP connection that this node opened. The
 *   limit is then higher.
 */
export function computeMaxAcceptedGossipIncarnation(
  ownNodeName: string,
  memberName: string,
  knownMember: GossipMemberRecord | undefined,
  isFromTrustedSource: boolean,
  nowMs: number,
): number {
  const isSelf = memberName === ownNodeName
  if (isFromTrustedSource && !isSelf) return maxGossipIncarnationNumber
  if (!knownMember) return maxInitialIncarnation
  const reachable =
    knownMember.incarnation + Math.max(0, computeAvailableTokens(knownMember, nowMs) - (isSelf ? reserve : 0))
  return Math.min(
    maxGossipIncarnationNumber,
    isFromTrustedSource ? Math.max(reachable, maxInitialIncarnation) : reachable,
  )
}
