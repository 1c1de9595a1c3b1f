import type { AnnouncingNodesRecordedInRedis, AnnouncingNodeRecordInRedis } from "./messages.ts"

/**
 * How long two nodes must both claim to announce the same address before this counts as a split brain. A brief overlap is normal
 * when an address moves to another node, or after a node failure.
 */
const splitAfterMs = 3000

/**
 * Returns the Redis record of another node that announces the same address, or the newest record if there are several.
 * Ignores a node whose announcement has overlapped with this node's only briefly, as in a normal failover.
 */
export function findOtherNodeClaimingSameAddress({
  own,
  others,
}: AnnouncingNodesRecordedInRedis): AnnouncingNodeRecordInRedis | undefined {
  const rivals = own === undefined ? others : others.filter((other) => computeOverlapMs(own, other) >= splitAfterMs)
  return [...rivals].sort((a, b) => (isNewerAnnouncingNodeRecord(a, b) ? -1 : 1))[0]
}

const computeOverlapMs = (a: AnnouncingNodeRecordInRedis, b: AnnouncingNodeRecordInRedis): number =>
  Math.min(a.renewedMs, b.renewedMs) - Math.max(a.sinceMs, b.sinceMs)

/**
 * Decides which of two nodes keeps an address that both announce, and returns true if `a` does. The node with the
 * higher sequence number (`epoch`) started later, and wins. In a tie, the name that sorts first wins.
 */
export const isNewerAnnouncingNodeRecord = (
  a: Pick<AnnouncingNodeRecordInRedis, "epoch" | "node">,
  b: Pick<AnnouncingNodeRecordInRedis, "epoch" | "node">,
): boolean => (a.epoch === b.epoch ? a.node < b.node : a.epoch > b.epoch)
