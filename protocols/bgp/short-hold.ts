// A router without BFD keeps a dead node's routes for the hold time. So a session offers a short one where it may, and its
// usual one to a router that refuses that.
import { ceaseSubcode, errorCode, openSubcode } from "./iana.ts"
import type { BgpNotification } from "./notification.ts"

export const shortHoldSeconds = 9
/** A stall or a network fault then finds the router's timer nearly full. */
export const shortKeepaliveSeconds = 1
/** Below this, the hold timer is how a router finds a dead node, so its expiry must not start a graceful restart. */
export const minGracefulHoldSeconds = 30

/** What the router has made of the short hold time. It is `doubted` after a refusal that names no cause. */
export type ShortHoldAnswer = "accepted" | "doubted" | "refused"

/** An attempt that has ended after our OPEN, without a session. */
export interface FailedOpen {
  readonly wasShort: boolean
  /** Absent if the router has only closed the connection. */
  readonly notification: BgpNotification | undefined
  readonly hasPeerOpen: boolean
  /** The attempts that have failed before it. */
  readonly failures: number
}

/** A router also closes connections while it pauses or lacks this neighbor. So few of these attempts lead to the usual time. */
const silentCycle = { length: 16, doubtAt: 2 }
const otherCauses: readonly number[] = [
  openSubcode.unsupportedVersion,
  openSubcode.badPeerAs,
  openSubcode.badIdentifier,
  openSubcode.unsupportedParameter,
  openSubcode.unsupportedCapability,
]

export function judgeFailedOpen(before: ShortHoldAnswer | undefined, open: FailedOpen): ShortHoldAnswer | undefined {
  // If the usual time does not help, the short one was not the reason.
  if (!open.wasShort) return before === "doubted" ? undefined : before
  const { code, subcode = 0 } = open.notification ?? {}
  if (code === errorCode.open && subcode === openSubcode.unacceptableHoldTime) return "refused"
  if (code === errorCode.open) return otherCauses.includes(subcode) ? before : "doubted"
  if (before === "accepted" || (code === errorCode.cease && subcode === ceaseSubcode.collision)) return before
  return open.hasPeerOpen || open.failures % silentCycle.length === silentCycle.doubtAt ? "doubted" : before
}
