import { ipToNumber } from "../ip.ts"
import type { BgpSession, BgpFsmState } from "./session.ts"

/** Which of two connections to a peer to keep. It is `both` while that cannot be decided. */
export type BgpCollisionResolution = "both" | "first" | "second"

const unconnected: ReadonlySet<BgpFsmState> = new Set(["idle", "active"])

/**
 * Decides which of two connections to a peer to keep (RFC 4271 §6.8). The peer opened `second`. An established session wins.
 * Otherwise, once both OPENs are accepted, the connection opened by the side with the higher BGP identifier wins. On a tie, the
 * higher AS number decides (RFC 6286 §2.3). If `isFirstInbound` is true, the peer also opened `first` and has abandoned it.
 */
export function resolveBgpConnectionCollision(
  first: BgpSession,
  second: BgpSession,
  isFirstInbound: boolean,
): BgpCollisionResolution {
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
