import { bfdDiagnostics } from "./iana.ts"
import type { BfdPacket } from "./packet.ts"
import type { BfdSession } from "./state.ts"

/** One loss can be a short outage, after which the peer should keep its faster detection. */
export const maxLosses = 2
/** A session that stays Up this long shows that Echo packets do return. */
const provenUs = 60_000_000

/**
 * Returns true if the peer is told to send no Echo packets (RFC 5880 §6.8.9). If the node's firewall drops them while Control
 * packets pass, the session would otherwise flap forever.
 */
export const refusesEcho = ({ peerEcho }: BfdSession): boolean => (peerEcho?.losses ?? 0) >= maxLosses

/** Counts the times that the peer takes a working session down for its lost Echo packets. */
export function countEchoLosses(session: BfdSession, packet: BfdPacket): BfdSession {
  if (session.state !== "up" || refusesEcho(session)) return session
  const { peerEcho, ...rest } = session
  if (packet.state === "down" && packet.diagnostic === bfdDiagnostics.echoFailed)
    return { ...rest, peerEcho: { losses: (peerEcho?.losses ?? 0) + 1, upUs: 0 } }
  if (peerEcho === undefined) return session
  const upUs = peerEcho.upUs + Math.max(packet.desiredMinTxUs, session.requiredMinRxUs)
  return upUs < provenUs ? { ...rest, peerEcho: { ...peerEcho, upUs } } : rest
}
