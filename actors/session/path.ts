import { ceaseSubcode, errorCode } from "../../protocols/bgp/iana.ts"
import { toHardReset, createNotification } from "../../protocols/bgp/notification.ts"
import type { BgpEvent, BgpSession } from "../../protocols/bgp/session.ts"
import type { BgpPeerBfdState } from "./messages.ts"

/**
 * Converts a BFD state change into events for the BGP state machine (RFC 5882 §4.3). A BGP session may start before BFD is Up,
 * because the peer may not run BFD.
 */
export function bfdChangeToBgpEvents(
  before: BgpPeerBfdState | undefined,
  after: BgpPeerBfdState,
  session: BgpSession | undefined,
): readonly BgpEvent[] {
  if (before === undefined || session === undefined) return []
  if (after.losses > before.losses) return [buildBfdDownEvent(session)]
  if (!after.isUp || before.isUp) return []
  // BFD has just come up. Restart any pending TCP connection attempt, because it may take long to time out.
  if (session.state === "connect")
    return [
      {
        kind: "tcp-closed",
        error: "BFD reports that the peer is reachable, so the pending TCP connection attempt was restarted",
      },
      retryEvent,
    ]
  return session.state === "idle" || session.state === "active" ? [retryEvent] : []
}

const retryEvent: BgpEvent = { kind: "retry-timer" }

/**
 * Builds the event that closes the session with the NOTIFICATION Cease/BFD Down (RFC 9384 §3). The NOTIFICATION is wrapped in a
 * Hard Reset if graceful restart would otherwise keep the routes (RFC 8538).
 */
function buildBfdDownEvent({ negotiated }: BgpSession): BgpEvent {
  const plain = createNotification(errorCode.cease, ceaseSubcode.bfdDown)
  const { code, subcode, data } = negotiated?.gracefulRestart?.notifications === true ? toHardReset(plain) : plain
  return { kind: "protocol-error", error: { code, subcode, data, reason: "BFD lost the path to the peer" } }
}
