import { describeNotification, type BgpNotification } from "./notification.ts"

/** The reason why a session went down or failed to come up. */
export type SessionDownReason =
  | { readonly kind: "connect-failed"; readonly error: string; readonly errno?: string }
  /** The TCP connection ended without a NOTIFICATION. `error` is absent if the peer closed the connection cleanly. */
  | { readonly kind: "connection-lost"; readonly error?: string; readonly errno?: string }
  | { readonly kind: "notification-received"; readonly notification: BgpNotification }
  /** This speaker detected a protocol error, and sent a NOTIFICATION. */
  | { readonly kind: "notification-sent"; readonly notification: BgpNotification; readonly reason: string }
  | { readonly kind: "restarting" }
  | { readonly kind: "stopped"; readonly notification: BgpNotification }

/** Describes why a BGP session went down, for logs and status output. */
export function describeDownReason(cause: SessionDownReason): string {
  switch (cause.kind) {
    case "connect-failed":
      return cause.error
    case "connection-lost":
      return cause.error === undefined ? "peer closed the connection" : `connection lost: ${cause.error}`
    case "notification-received":
      return `peer sent NOTIFICATION ${describeNotification(cause.notification)}`
    case "notification-sent":
      return `${cause.reason}; sent NOTIFICATION ${describeNotification(cause.notification)}`
    case "restarting":
      return "the session was closed for a graceful restart, so that the peer keeps the routes"
    case "stopped":
      return `this node closed the session and sent NOTIFICATION ${describeNotification(cause.notification)}`
  }
}
