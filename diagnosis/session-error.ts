import { ceaseSubcode, errorCode, notificationNames, openSubcode } from "../protocols/bgp/iana.ts"
import type { Cause } from "./diagnosis.ts"
import type { Said } from "./first-line.ts"
import { silentAt } from "./words.ts"

/** Why there is no BGP session. `because` follows "the BGP session to router (192.0.2.1) is down, ", and is empty if the cause is unknown. */
export interface SessionCause<Known extends Cause = Cause> {
  readonly cause: Known
  readonly certainty?: "probable"
  readonly because: string
}

/** The causes that a session's last error can show, without a test connection. */
export type ErrorCause = Extract<
  Cause,
  | "bgp-wrong-as"
  | "bgp-shut-down-by-router"
  | "bgp-refused-by-router"
  | "bgp-not-agreed"
  | "bgp-hold-timer"
  | "bgp-port-closed"
  | "bgp-session-down"
>

interface FailedSession {
  /** The BGPPeer. */
  readonly peer: string
  readonly address: string
  readonly port?: number
  readonly lastError?: string
}

/** The first line for a Service without a BGP session. The cause comes from the last error alone, without a test connection. */
export const noSession = (addresses: readonly string[], session: FailedSession): Said => ({
  effect: silentAt(addresses),
  because: withoutSession(session, byNotification(session) ?? byLastTry(session)),
})

export const withoutSession = (
  { peer, address }: Pick<FailedSession, "peer" | "address">,
  { because }: SessionCause,
): string =>
  `the BGP session to ${address === "" || address === peer ? peer : `${peer} (${address})`} is down${because === "" ? "" : `, ${because}`}`

const nameOf = (code: number, subcode: number): string => notificationNames[code]?.subcodes[subcode] ?? ""

/** The router or this node has said why it ends the session. That is the best evidence, also when it is older. */
export function byNotification({
  lastError = "",
}: Pick<FailedSession, "lastError">): SessionCause<ErrorCause> | undefined {
  const says = (code: number, ...subcodes: readonly number[]): boolean =>
    subcodes.some((subcode) => lastError.includes(nameOf(code, subcode)))
  const { open, cease, holdTimer } = errorCode
  if (says(open, openSubcode.badPeerAs))
    return { cause: "bgp-wrong-as", because: "because the AS numbers do not match" }
  if (says(cease, ceaseSubcode.administrativeShutdown, ceaseSubcode.administrativeReset))
    return { cause: "bgp-shut-down-by-router", because: "because the router has shut it down" }
  if (says(cease, ceaseSubcode.peerDeconfigured, ceaseSubcode.connectionRejected))
    return { cause: "bgp-refused-by-router", because: "because the router rejects this neighbor" }
  if (
    says(open, openSubcode.badIdentifier, openSubcode.unacceptableHoldTime, openSubcode.unsupportedCapability) ||
    says(open, openSubcode.unsupportedVersion, openSubcode.unsupportedParameter)
  )
    return { cause: "bgp-not-agreed", because: "because an OPEN message was rejected" }
  if (lastError.includes(notificationNames[holdTimer]?.name ?? "-"))
    return {
      cause: "bgp-hold-timer",
      because: "because the hold timer expired",
    }
  return undefined
}

/** The cause, if all that is known is how the last connection attempt ended. */
export function byLastTry({
  port = 179,
  lastError = "",
}: Pick<FailedSession, "port" | "lastError">): SessionCause<ErrorCause> {
  if (/refused/i.test(lastError))
    return { cause: "bgp-port-closed", because: `because connections to port ${port} are refused` }
  if (/closed the connection|reset/i.test(lastError))
    return {
      cause: "bgp-refused-by-router",
      certainty: "probable",
      because: "because the router closes the connection",
    }
  return { cause: "bgp-session-down", certainty: "probable", because: "" }
}
