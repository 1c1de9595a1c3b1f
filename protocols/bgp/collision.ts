import { ipToNumber } from "../ip.ts"
import type { Session, State } from "./session.ts"

/** Which of two connections to a peer to keep. It is `both` while that cannot be decided. */
export type CollisionResolution = "both" | "first" | "second"

const unconnected: ReadonlySet<State> = new Set(["idle", "active"])

/**
 * Resolves a collision with a `second` connection that the peer opened (RFC 4271 §6.8). An established session wins.
 * Otherwise, once both OPENs are accepted, the connection opened by the higher BGP identifier wins, or on a tie by the
 * higher AS number (RFC 6286 §2.3). `isFirstInbound` is true if the peer also opened the first connection, and has thus abandoned it.
 */
export function resolveCollision(first: Session, second: Session, isFirstInbound: boolean): CollisionResolution {
  if (first.state === "established") return "first"
  if (unconnected.has(first.state) || isFirstInbound || second.state === "established") return "second"
  if (second.state !== "open-confirm" || first.state === "open-sent") return "both"
  if (first.state === "connect") return "second"
  return isLocalPreferred(second) ? "first" : "second"
}

function isLocalPreferred({ identifier, negotiated, config }: Session): boolean {
  if (identifier === undefined || negotiated === undefined) return false
  const { peerIdentifier, peerASN } = negotiated
  if (identifier === peerIdentifier) return config.myASN > peerASN
  return ipToNumber(identifier) > ipToNumber(peerIdentifier)
}
