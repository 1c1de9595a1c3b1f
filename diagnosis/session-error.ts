import { ceaseSubcode, errorCode, notificationNames, openSubcode } from "../protocols/bgp/iana.ts"
import type { DiagnosisCause } from "./diagnosis.ts"
import type { FailureSummary } from "./summary-line.ts"
import { describeUnreachable } from "./text.ts"

/** The cause of a failed BGP session. `reason` is a statement such as "the hold timer expired", or empty if unknown. */
export interface SessionCause<Known extends DiagnosisCause = DiagnosisCause> {
  readonly cause: Known
  readonly certainty?: "probable"
  readonly reason: string
}

/** The causes of a BGP session failure that can be derived from its last error alone, without a test connection. */
export type SessionErrorCause = Extract<
  DiagnosisCause,
  | "bgp-wrong-as"
  | "bgp-shut-down-by-router"
  | "bgp-refused-by-router"
  | "bgp-not-agreed"
  | "bgp-hold-timer"
  | "bgp-port-closed"
  | "bgp-session-down"
>

interface FailedSession {
  /** The name of the BGPPeer. */
  readonly peer: string
  readonly address: string
  readonly port?: number
  readonly lastError?: string
}

/** Builds the summary line for a Service whose BGP session is down. The cause is derived from the session's last error. */
export const summarizeSessionDown = (
  service: string,
  addresses: readonly string[],
  session: FailedSession,
): FailureSummary => ({
  effect: describeUnreachable(service, addresses),
  reason: describeSessionDown(session, classifyNotification(session) ?? classifyLastAttempt(session)),
})

/** Formats the clause "the BGP session to PEER is down", followed by the cause if it is known. */
export const describeSessionDown = (
  { peer, address }: Pick<FailedSession, "peer" | "address">,
  { reason, certainty }: SessionCause,
): string => {
  const down = `the BGP session to ${address === "" || address === peer ? peer : `${peer} (${address})`} is down`
  if (reason === "") return down
  return certainty === "probable" ? `${down}, probably because ${reason}` : `${down}, because ${reason}`
}

const getSubcodeName = (code: number, subcode: number): string => notificationNames[code]?.subcodes[subcode] ?? ""

/** Returns why a BGP session is down, judging by the NOTIFICATION in its last error, or undefined if none is recognized. */
export function classifyNotification({
  lastError = "",
}: Pick<FailedSession, "lastError">): SessionCause<SessionErrorCause> | undefined {
  const hasSubcode = (code: number, ...subcodes: readonly number[]): boolean =>
    subcodes.some((subcode) => lastError.includes(getSubcodeName(code, subcode)))
  const { open, cease, holdTimer } = errorCode
  if (hasSubcode(open, openSubcode.badPeerAs))
    return { cause: "bgp-wrong-as", reason: "the AS numbers of the BGPPeer and the router do not match" }
  if (hasSubcode(cease, ceaseSubcode.administrativeShutdown, ceaseSubcode.administrativeReset))
    return { cause: "bgp-shut-down-by-router", reason: "the router has shut down the session" }
  if (hasSubcode(cease, ceaseSubcode.peerDeconfigured, ceaseSubcode.connectionRejected))
    return { cause: "bgp-refused-by-router", reason: "the router rejects the node as a neighbor" }
  if (
    hasSubcode(open, openSubcode.badIdentifier, openSubcode.unacceptableHoldTime, openSubcode.unsupportedCapability) ||
    hasSubcode(open, openSubcode.unsupportedVersion, openSubcode.unsupportedParameter)
  )
    return { cause: "bgp-not-agreed", reason: "the router or the speaker rejected the other's OPEN message" }
  if (lastError.includes(notificationNames[holdTimer]?.name ?? "-"))
    return { cause: "bgp-hold-timer", reason: "the hold timer expired" }
  return undefined
}

/** Determines why a BGP session is down from the error of its last connection attempt. */
export function classifyLastAttempt({
  port = 179,
  lastError = "",
}: Pick<FailedSession, "port" | "lastError">): SessionCause<SessionErrorCause> {
  if (/refused/i.test(lastError)) return { cause: "bgp-port-closed", reason: `connections to port ${port} are refused` }
  if (/closed the connection|reset/i.test(lastError))
    return {
      cause: "bgp-refused-by-router",
      certainty: "probable",
      reason: "the router closes or resets the speaker's TCP connection",
    }
  return { cause: "bgp-session-down", certainty: "probable", reason: "" }
}
