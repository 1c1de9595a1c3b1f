import { omitUndefined } from "../../common/omit-undefined.ts"
import type { IpFamily } from "../ip.ts"
import type { SessionDownReason } from "./down-reason.ts"
import { ceaseSubcode, errorCode, openSubcode } from "./iana.ts"

/** How the latest attempt of a session ended. */
export const failureKinds = ["notification", "refused", "closed", "no-source-address", "unresolved", "other"] as const

/** Why a session is down. It covers only the time since the session was last established or its settings changed. */
export interface SessionFailure {
  readonly kind: (typeof failureKinds)[number]
  /** The latest NOTIFICATION. It ended an earlier attempt unless `kind` is `notification`. */
  readonly notification?: FailureNotification
  /** The AS number in the router's OPEN, if that NOTIFICATION rejected it. Absent with FRR. */
  readonly routerAsn?: number
}

export interface FailureNotification {
  readonly direction: "sent" | "received"
  /** For a Hard Reset, the code and subcode that it wraps (RFC 8538 §3.1). */
  readonly code: number
  readonly subcode: number
  /** Unix milliseconds. Absent with FRR. */
  readonly atMs?: number
}

export const familyObstacles = ["disabled", "not-negotiated", "no-next-hop"] as const

/** An IP family whose routes an established session cannot carry. */
export interface BlockedFamily {
  readonly family: IpFamily
  readonly reason: (typeof familyObstacles)[number]
}

const kindsByErrno: Readonly<Record<string, SessionFailure["kind"]>> = {
  ECONNREFUSED: "refused",
  ECONNRESET: "closed",
  EPIPE: "closed",
  EADDRNOTAVAIL: "no-source-address",
}

/** Adds the end of a connection to a session's failure. A stop on this node's own wish clears the failure. */
export function recordFailure(
  before: SessionFailure | undefined,
  reason: SessionDownReason,
  atMs: number,
): SessionFailure | undefined {
  switch (reason.kind) {
    case "stopped":
    case "restarting":
      return undefined
    case "connect-failed":
    case "connection-lost":
      return { ...before, kind: reason.error === undefined ? "closed" : (kindsByErrno[reason.errno ?? ""] ?? "other") }
    case "notification-received":
    case "notification-sent": {
      const { code, subcode, data } = reason.notification
      const isWrapped = code === errorCode.cease && subcode === ceaseSubcode.hardReset
      const [innerCode = code, innerSubcode = subcode] = isWrapped && data.length >= 2 ? data : []
      const direction = reason.kind === "notification-sent" ? "sent" : "received"
      const notification = { direction, code: innerCode, subcode: innerSubcode, atMs } as const
      const hasAsn =
        direction === "sent" && code === errorCode.open && subcode === openSubcode.badPeerAs && data.length === 4
      const routerAsn = hasAsn ? new DataView(data.buffer, data.byteOffset).getUint32(0) : undefined
      return omitUndefined({ kind: "notification", notification, routerAsn })
    }
  }
}
