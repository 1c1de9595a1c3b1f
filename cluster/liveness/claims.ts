import { claimPrecedences, type HeartbeatAddressState } from "../../protocols/heartbeat/message.ts"

/** What a node's heartbeats say about an address, and the node's name. */
export interface Claim extends Omit<HeartbeatAddressState, "ip"> {
  readonly from: string
}

/**
 * Returns true if `ours` keeps the address against `theirs`. Both nodes compare the same two claims, as in VRRP
 * (RFC 9568 §6.4.3), so exactly one wins, whatever each believes. Clocks affect only which one.
 */
export function isStronger(ours: Claim, theirs: Claim): boolean {
  const lead = claimPrecedences.indexOf(ours.precedence) - claimPrecedences.indexOf(theirs.precedence)
  if (lead !== 0) return lead > 0
  const [claimedMs, otherMs] = [ours.claimedMs ?? 0, theirs.claimedMs ?? 0]
  // The newer claim rests on newer information, and its announcements have already drawn the clients.
  return claimedMs === otherMs ? ours.from < theirs.from : claimedMs > otherMs
}
