import { type Claim, type ClaimRank, claimRanks } from "../../protocols/heartbeat/message.ts"
import { type AddressState, type AddressView, isActive } from "./address-state.ts"

/** The claim of a node that answers with its own MAC, and the node's name. */
export type NamedClaim = Extract<Claim, { sinceMs: number }> & { readonly from: string }

/** Returns what heartbeats tell the peer about an address. */
export function getClaim(state: AddressState, peer: string, view: AddressView): Claim {
  if (isActive(state)) return { kind: "announces", sinceMs: state.claimedMs, rank: getRank(peer, view) }
  switch (state.kind) {
    case "handing-over":
      return { kind: "hands-over", sinceMs: state.claimedMs }
    // Two nodes that hand an address to each other would both stop if one that is relieved still showed its claim.
    case "relieved":
    case "yielding":
    case "lending":
      return { kind: "stopped" }
    case "yielded":
    case "lent":
      return { kind: view.role === "own" ? "waits" : "none" }
    // The owner must not give way to its own stand-in, which ends with its next ack.
    case "standing-in":
      return { kind: state.owner === peer ? "none" : "stands-in" }
    // A stand-in whose replies are dropped must not hold back a node that gossip has elected.
    case "unheard":
    case "standby":
    case "ceased":
      return { kind: "none" }
  }
}

export function getRank(peer: string, { ahead, config }: AddressView): ClaimRank {
  if (ahead.includes(peer)) return "ranks-below-peer"
  return config.isStale === true ? "may-rank-above-peer" : "ranks-above-peer"
}

/** Returns true if clients may be using the MAC of the claim's sender. */
export const mayHaveClients = ({ kind }: Claim): boolean =>
  kind === "announces" || kind === "hands-over" || kind === "stopped"

const getStrength = (claim: NamedClaim): number => (claim.kind === "announces" ? claimRanks.indexOf(claim.rank) : -1)

/**
 * Returns true if `ours` keeps the address against `theirs`. Both nodes compare the same two claims, as in VRRP
 * (RFC 9568 §6.4.3), so exactly one wins, whatever each believes. Clocks affect only which one.
 */
export function isStronger(ours: NamedClaim, theirs: NamedClaim): boolean {
  const lead = getStrength(ours) - getStrength(theirs)
  if (lead !== 0) return lead > 0
  // The newer claim rests on newer information, and its announcements have already drawn the clients.
  return ours.sinceMs === theirs.sinceMs ? ours.from < theirs.from : ours.sinceMs > theirs.sinceMs
}
