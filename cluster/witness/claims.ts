import type { SplitBrainStoreResponse, StoredAddressOwnershipClaim } from "./messages.ts"

/**
 * How long two nodes must both claim to announce the same address before this counts as a split brain. A brief overlap is normal
 * when an address moves to another node, or after a node failure.
 */
const splitAfterMs = 3000

/**
 * The split brain witness records a claim for each node that announces an address. Another node's claim conflicts if it has
 * coexisted with this node's claim for `splitAfterMs`, or if this node has no claim. Returns the conflicting claim with the
 * highest sequence number, or undefined.
 */
export function findOtherNodeClaimingSameAddress({
  own,
  others,
}: SplitBrainStoreResponse): StoredAddressOwnershipClaim | undefined {
  const rivals = own === undefined ? others : others.filter((other) => computeOverlapMs(own, other) >= splitAfterMs)
  return [...rivals].sort((a, b) => (isNewerAddressOwnershipClaim(a, b) ? -1 : 1))[0]
}

const computeOverlapMs = (a: StoredAddressOwnershipClaim, b: StoredAddressOwnershipClaim): number =>
  Math.min(a.renewedMs, b.renewedMs) - Math.max(a.sinceMs, b.sinceMs)

/**
 * Compares two nodes' claims to announce the same address, and returns true if `a` wins. The claim with the higher sequence
 * number (`epoch`) wins. The numbers can be equal if the store of claims has lost its data; the lower node name then wins.
 */
export const isNewerAddressOwnershipClaim = (
  a: Pick<StoredAddressOwnershipClaim, "epoch" | "node">,
  b: Pick<StoredAddressOwnershipClaim, "epoch" | "node">,
): boolean => (a.epoch === b.epoch ? a.node < b.node : a.epoch > b.epoch)
