import { type Claim, type ClaimRank, claimRanks } from "../../protocols/heartbeat/message.ts"
import { type Active, type AddressState, type AddressView, isActive } from "./address-state.ts"

/** The ports of a switch that has restarted return one by one. The first node back waits this long for the others. */
export const replugGraceMs = 10_000

type Announces = Extract<Claim, { kind: "announces" }>

type LinkView = Pick<AddressView, "gossipLink" | "config" | "nowMs">

/** The claim of a node that answers with its own MAC, and the node's name. */
export type NamedClaim = Extract<Claim, { sinceMs: number }> & { readonly from: string }

/** Returns what heartbeats tell the peer about an address. */
export function getClaim(state: AddressState, peer: string, view: AddressView): Claim {
  if (isActive(state)) return getActiveClaim(state, peer, view)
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

export function getActiveClaim({ claimedMs }: Active, peer: string, view: AddressView): Announces {
  const claim = { kind: "announces", sinceMs: claimedMs, rank: getRank(peer, view) } as const
  return isUnplugged(view) ? { ...claim, isUnplugged: true } : claim
}

/** Such a node cannot reach the Pods on other nodes, although a second card may still reach the clients. */
const isUnplugged = ({ gossipLink, config, nowMs }: LinkView): boolean =>
  gossipLink?.isUp === false && nowMs - gossipLink.sinceMs >= config.detectionMs

/** Returns true if this node is unplugged, and reaches this segment through another card. */
export const isOnSecondCard = (view: LinkView): boolean => isUnplugged(view) && view.gossipLink?.mac !== view.config.mac

function getRank(peer: string, { ahead, config }: AddressView): ClaimRank {
  if (ahead.includes(peer)) return "ranks-below-peer"
  return config.isStale === true ? "may-rank-above-peer" : "ranks-above-peer"
}

/** Returns true if clients may be using the MAC of the claim's sender. */
export const mayHaveClients = ({ kind }: Claim): boolean =>
  kind === "announces" || kind === "hands-over" || kind === "stopped"

/** Every claim of an unplugged node is weaker than those of the others. If all nodes are unplugged, their ranks still decide. */
export function getStrength(claim: Claim): number {
  if (claim.kind !== "announces") return -1
  return claimRanks.indexOf(claim.rank) + (claim.isUnplugged ? 0 : claimRanks.length)
}

/** Returns true if this node should stop waiting for a holder that would never stop by itself. It then wins the contest. */
export function mayDisplace(holder: string, claim: Announces, view: AddressView): boolean {
  const { isUp = true, sinceMs = -Infinity } = view.gossipLink ?? {}
  if (claim.isUnplugged) return isUp && view.nowMs - sinceMs >= replugGraceMs
  // A holder that has lost the API server may have lost its Pod too.
  return !isUnplugged(view) && claim.rank === "may-rank-above-peer" && getRank(holder, view) === "ranks-above-peer"
}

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
