import type { IpOwnersRecordedInRedis, NodeClaimOnServiceIpInRedis } from "./messages.ts"

/**
 * How long two nodes must both claim to announce the same address before this counts as a split brain. A brief overlap is normal
 * when an address moves to another node, or after a node failure.
 */
const splitAfterMs = 3000

/**
 * Returns the newest Redis record of another node that announces the same address. If this node announces the address too,
 * another node counts only after both have announced it for `splitAfterMs`.
 */
export function findOtherNodeClaimingSameAddress({
  own,
  others,
}: IpOwnersRecordedInRedis): NodeClaimOnServiceIpInRedis | undefined {
  const rivals = own === undefined ? others : others.filter((other) => computeOverlapMs(own, other) >= splitAfterMs)
  return [...rivals].sort((a, b) => (isNewerAddressOwnershipClaim(a, b) ? -1 : 1))[0]
}

const computeOverlapMs = (a: NodeClaimOnServiceIpInRedis, b: NodeClaimOnServiceIpInRedis): number =>
  Math.min(a.renewedMs, b.renewedMs) - Math.max(a.sinceMs, b.sinceMs)

/**
 * Compares two nodes' claims to announce the same address, and returns true if `a` wins. The claim with the higher sequence
 * number (`epoch`) wins. The numbers can be equal if the store of claims has lost its data; the lower node name then wins.
 */
export const isNewerAddressOwnershipClaim = (
  a: Pick<NodeClaimOnServiceIpInRedis, "epoch" | "node">,
  b: Pick<NodeClaimOnServiceIpInRedis, "epoch" | "node">,
): boolean => (a.epoch === b.epoch ? a.node < b.node : a.epoch > b.epoch)
