import { ipToNumber } from "../ip.ts"
import type { BgpSession, FsmState } from "./session.ts"

/** The outcome of a connection collision: which connection to keep, or `both` if it is too early to decide. */
export type CollisionResolution = "both" | "first" | "second"

const unconnected: ReadonlySet<FsmState> = new Set(["idle", "active"])

/** Decides which of two BGP connections to the same peer to keep (RFC 4271 §6.8). */
export function resolveCollision(
  first: BgpSession,
  /** The newer connection, which is always inbound. */
  second: BgpSession,
  isFirstInbound: boolean,
): CollisionResolution {
  if (first.state === "established") return "first"
  // Keep the second BGP connection if it is established, or if the first is down or abandoned.
  // A peer that connects again has abandoned its first connection.
  if (unconnected.has(first.state) || isFirstInbound || second.state === "established") return "second"
  if (second.state !== "open-confirm" || first.state === "open-sent") return "both"
  if (first.state === "connect") return "second"
  // Both OPENs are accepted, so keep the connection that the side with the higher BGP Identifier opened.
  return isLocalPreferred(second) ? "first" : "second"
}

function isLocalPreferred({ identifier, negotiated, config }: BgpSession): boolean {
  if (identifier === undefined || negotiated === undefined) return false
  const { peerIdentifier, peerASN } = negotiated
  // If the BGP Identifiers are equal, the higher AS number wins (RFC 6286 §2.3).
  if (identifier === peerIdentifier) return config.myASN > peerASN
  return ipToNumber(identifier) > ipToNumber(peerIdentifier)
}
