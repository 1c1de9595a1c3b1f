import { ipToNumber } from "../ip.ts"
import type { BgpSession, BgpFsmState } from "./session.ts"

/** The outcome of a connection collision: which connection to keep, or `both` if it is too early to decide. */
export type BgpConnectionToKeepOnCollision = "both" | "first" | "second"

const unconnected: ReadonlySet<BgpFsmState> = new Set(["idle", "active"])

/**
 * Decides which of two connections to a peer to keep (RFC 4271 §6.8). `second` is always opened by the peer.
 * - An established session wins.
 * - If the peer also opened `first`, it has abandoned that connection, so `second` wins.
 * - Once both OPENs are accepted, the side with the higher BGP Identifier keeps the connection that it opened. On a tie, the
 *   higher AS number decides (RFC 6286 §2.3).
 */
export function resolveBgpConnectionCollision(
  first: BgpSession,
  second: BgpSession,
  isFirstInbound: boolean,
): BgpConnectionToKeepOnCollision {
  if (first.state === "established") return "first"
  if (unconnected.has(first.state) || isFirstInbound || second.state === "established") return "second"
  if (second.state !== "open-confirm" || first.state === "open-sent") return "both"
  if (first.state === "connect") return "second"
  return isLocalPreferred(second) ? "first" : "second"
}

function isLocalPreferred({ identifier, negotiated, config }: BgpSession): boolean {
  if (identifier === undefined || negotiated === undefined) return false
  const { peerIdentifier, peerASN } = negotiated
  if (identifier === peerIdentifier) return config.myASN > peerASN
  return ipToNumber(identifier) > ipToNumber(peerIdentifier)
}
