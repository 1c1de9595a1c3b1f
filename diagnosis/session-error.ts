import type { FailureNotification, SessionFailure } from "../protocols/bgp/failure.ts"
import { ceaseSubcode, errorCode, openSubcode } from "../protocols/bgp/iana.ts"
import type { DiagnosisCause } from "./diagnosis.ts"
import type { ObservedBgpSession } from "./observations.ts"
import type { FailureSummary } from "./summary-line.ts"
import { describeUnreachable } from "./text.ts"

/** The cause of a failed BGP session. */
export interface SessionCause {
  readonly cause: DiagnosisCause
  readonly certainty?: "probable"
  /** A statement such as "the hold timer expired". Empty if unknown. */
  readonly reason: string
  /** The remedy, if the cause has a single one. */
  readonly remedy?: string
}

interface FailedSession {
  /** The name of the BGPPeer. */
  readonly peer: string
  readonly address: string
  readonly port?: number
  readonly failure?: SessionFailure
  readonly lastError?: string
  readonly state?: ObservedBgpSession["state"]
}

/** Builds the summary line for a Service whose BGP session is down. */
export const summarizeSessionDown = (
  service: string,
  addresses: readonly string[],
  session: FailedSession,
): FailureSummary => ({
  effect: describeUnreachable(service, addresses),
  // The state changes with each attempt, and the Service's condition should not.
  reason: describeSessionDown(session, classifyFailure({ ...session, state: "idle" })),
})

/** Formats the clause "the BGP session to PEER is down", followed by the cause if it is known. */
export function describeSessionDown(
  { peer, address }: Pick<FailedSession, "peer" | "address">,
  { reason, certainty }: SessionCause,
  place = "",
): string {
  const down = `the BGP session to ${address === "" || address === peer ? peer : `${peer} (${address})`} is down${place}`
  if (reason === "") return down
  return certainty === "probable" ? `${down}, probably because ${reason}` : `${down}, because ${reason}`
}

/** Finds why a session is down. The latest attempt decides, unless an earlier NOTIFICATION explains why it was rejected. */
export function classifyFailure({
  port = 179,
  failure,
  state,
  lastError = "",
}: Pick<FailedSession, "port" | "failure" | "state" | "lastError">): SessionCause {
  const { kind = "other", notification, routerAsn } = failure ?? {}
  if (kind === "unresolved")
    return {
      cause: "bgp-peer-unresolved",
      reason: lastError,
      remedy: "Correct the value on the node or the BGPPeer's annotation, or leave the node out with nodeSelectors",
    }

  const notified = notification && {
    ...classifyNotification(notification),
    ...(routerAsn !== undefined && { remedy: `Set peerASN to ${routerAsn}, the AS number that the router sends` }),
  }
  const isOpenError = notification?.code === errorCode.open
  // A session passes OpenSent within milliseconds, so one that is seen there is stuck.
  if (state === "open-sent" && !isOpenError)
    return {
      cause: "bgp-session-down",
      certainty: "probable",
      reason: "the router accepts the connection but sends no OPEN",
    }

  if (kind === "notification" && notified !== undefined)
    return state === "connect" && !isOpenError ? { ...notified, certainty: "probable" } : notified
  // Routers reject connections for minutes after an error, and for good after a shutdown. The cause may be gone by now,
  // except for an error in OPEN, which recurs until a setting changes.
  if (notified !== undefined && (kind === "refused" || kind === "closed") && lastingCauses.has(notified.cause))
    return isOpenError ? notified : { ...notified, certainty: "probable" }

  if (kind === "refused") return { cause: "bgp-port-closed", reason: `connections to port ${port} are refused` }
  if (kind === "closed")
    return {
      cause: "bgp-refused-by-router",
      certainty: "probable",
      reason: "the router closes or resets the speaker's TCP connection",
    }
  if (kind === "no-source-address")
    return {
      cause: "bgp-source-address-missing",
      reason: "the node does not have the session's source address",
      remedy:
        "Remove sourceAddress from the BGPPeer, or use nodeSelectors to limit it to the node that has the address",
    }
  return { cause: "bgp-session-down", certainty: "probable", reason: "" }
}

const lastingCauses: ReadonlySet<DiagnosisCause> = new Set([
  "bgp-wrong-as",
  "bgp-not-agreed",
  "bgp-shut-down-by-router",
  "bgp-refused-by-router",
  "bgp-prefix-limit",
  "bgp-protocol-error",
] as const)

type Row = readonly [cause: DiagnosisCause, reason: string, remedy?: string]

const readLog = "Check the router's log"

/** Explains every NOTIFICATION, also one with an unknown code. */
export function classifyNotification(notification: FailureNotification): SessionCause {
  const [cause, reason, remedy] = explainCode(notification)
  return remedy === undefined ? { cause, reason } : { cause, reason, remedy }
}

function explainCode({ direction, code, subcode }: FailureNotification): Row {
  const [sender, other] = direction === "sent" ? ["the speaker", "the router"] : ["the router", "the speaker"]
  const capture = `${readLog}, and capture the session's packets to see the message`
  switch (code) {
    case errorCode.open:
      return explainOpenError(subcode, direction === "sent", `${sender} rejects`)
    case errorCode.holdTimer:
      return ["bgp-hold-timer", "the hold timer expired"]
    case errorCode.cease:
      return explainCease(subcode, sender)
    case errorCode.update:
      return [
        "bgp-protocol-error",
        `${sender} rejects an UPDATE from ${other}`,
        `${readLog} for the attribute, and compare it with the BGPAdvertisements`,
      ]
    case errorCode.header:
      return [
        "bgp-protocol-error",
        `${sender} received data that is not a BGP message`,
        "Check that peerAddress and peerPort lead to a BGP router, with no proxy in between",
      ]
    default:
      return ["bgp-protocol-error", `${sender} reports a protocol error (code ${code}, subcode ${subcode})`, capture]
  }
}

function explainOpenError(subcode: number, isSent: boolean, rejects: string): Row {
  const rows: Readonly<Record<number, Row>> = {
    [openSubcode.badPeerAs]: [
      "bgp-wrong-as",
      "the AS numbers of the BGPPeer and the router do not match",
      isSent ? "Set peerASN to the router's own AS number" : "Set myASN to the AS number that the router expects",
    ],
    [openSubcode.badIdentifier]: [
      "bgp-not-agreed",
      `${rejects} the other's router ID`,
      "Give each node and router its own ID. A routerID in the BGPPeer applies to all its nodes",
    ],
    [openSubcode.unacceptableHoldTime]: [
      "bgp-not-agreed",
      `${rejects} the other's hold time`,
      "Set holdTime to at least the router's minimum, and to 3 s or more on both sides",
    ],
    [openSubcode.unsupportedCapability]: [
      "bgp-not-agreed",
      `${rejects} the other's capabilities`,
      "Enable a common address family on the router, and turn off the capabilities that it requires",
    ],
    [openSubcode.roleMismatch]: [
      "bgp-not-agreed",
      `${rejects} the other's BGP role`,
      "Turn off the strict mode of BGP roles for the nodes on the router",
    ],
  }
  return (
    rows[subcode] ?? [
      "bgp-not-agreed",
      `${rejects} the other's OPEN message`,
      "Compare the BGPPeer with the router's configuration",
    ]
  )
}

function explainCease(subcode: number, sender: string): Row {
  const rows: Readonly<Record<number, Row>> = {
    [ceaseSubcode.maximumPrefixes]: [
      "bgp-prefix-limit",
      `${sender} received more prefixes than its limit`,
      "Raise the prefix limit and clear the session, or send fewer prefixes with aggregationLength",
    ],
    [ceaseSubcode.administrativeShutdown]: [
      "bgp-shut-down-by-router",
      `${sender} has shut down the session`,
      "Check that BGP runs on the router, and enable the node's neighbor entry",
    ],
    [ceaseSubcode.peerDeconfigured]: ["bgp-refused-by-router", `${sender} has removed its neighbor entry`],
    [ceaseSubcode.connectionRejected]: ["bgp-refused-by-router", `${sender} rejects the connection`],
    [ceaseSubcode.collision]: ["bgp-refused-by-router", `${sender} already has another connection for this session`],
    [ceaseSubcode.outOfResources]: [
      "bgp-shut-down-by-router",
      `${sender} is out of resources`,
      "Check the router's memory and the size of its routing table",
    ],
    [ceaseSubcode.bfdDown]: [
      "bgp-bfd-down",
      "BFD lost the path",
      "Check the link, and that UDP ports 3784, 3785 and 4784 are open. On a loaded network, raise the BFDProfile's intervals",
    ],
  }
  return (
    rows[subcode] ?? [
      "bgp-session-down",
      `${sender} has reset the session`,
      `${readLog} if the session does not return`,
    ]
  )
}

/** Explains why BFD runs without Echo. */
export const describeRefusedEcho = (node: string, peer: string): string =>
  `BFD runs without Echo, because ${node} did not return the Echo packets of ${peer}. Let the node forward UDP port 3785, or turn Echo off on the router`
