import type { SplitBrainWitnessResponse, AddressClaimInSplitBrainWitness } from "./messages.ts"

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
export function findConflictingClaimOfOtherNode({
  own,
  others,
}: SplitBrainWitnessResponse): AddressClaimInSplitBrainWitness | undefined {
  const rivals = own === undefined ? others : others.filter((other) => computeOverlapMs(own, other) >= splitAfterMs)
  return [...rivals].sort((a, b) => (doesAddressClaimTakePrecedence(a, b) ? -1 : 1))[0]
}

const computeOverlapMs = (a: AddressClaimInSplitBrainWitness, b: AddressClaimInSplitBrainWitness): number =>
  Math.min(a.renewedMs, b.renewedMs) - Math.max(a.sinceMs, b.sinceMs)

/**
 * Compares two nodes' claims to announce the same address, and returns true if `a` wins. The claim with the higher sequence
 * number (`epoch`) wins. The numbers can be equal if the store of claims has lost its data; the lower node name then wins.
 */
export const doesAddressClaimTakePrecedence = (
  a: Pick<AddressClaimInSplitBrainWitness, "epoch" | "node">,
  b: Pick<AddressClaimInSplitBrainWitness, "epoch" | "node">,
): boolean => (a.epoch === b.epoch ? a.node < b.node : a.epoch > b.epoch)
