import type { RejectionCounts } from "../../protocols/bgp/rib-in.ts"
import { describeNotification } from "../../protocols/bgp/notification.ts"
import { getCapabilityCode, describeCapability } from "../../protocols/bgp/capability-text.ts"
import type { Open } from "../../protocols/bgp/open.ts"
import { getKeepaliveSeconds, type Session } from "../../protocols/bgp/session.ts"
import type { SessionDownReason } from "../../protocols/bgp/down-reason.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { AdjRibOut } from "./adj-rib-out.ts"
import type { MessageCounters } from "./counters.ts"
import { type RouteImportState, buildImportReport } from "./import-state.ts"
import type { Endpoint } from "../../supervision/environment.ts"
import type {
  CapabilityReport,
  DesiredPeer,
  LastNotification,
  SessionReport,
  SessionSettings,
  TransportReport,
} from "./messages.ts"
import { countPrefixes } from "./routes.ts"

interface ReportInput {
  readonly name: string
  readonly desired: DesiredPeer
  readonly session?: Session
  readonly sinceMs: number
  readonly lostMs?: number
  readonly passwordChangedMs?: number
  readonly lastError?: string
  readonly ribOut?: AdjRibOut
  readonly updatesSent: number
  readonly counters: MessageCounters
  readonly lastNotification?: LastNotification
  readonly ups: number
  readonly downs: number
  readonly opens: OpenCapabilities
  readonly importing?: RouteImportState
  readonly rejected: RejectionCounts
  /** The local end of the session's connection. */
  readonly local?: Endpoint | undefined
  readonly remote?: Endpoint | undefined
}

/** The capabilities of the most recent OPEN messages, formatted once. */
export type OpenCapabilities = Pick<SessionReport, "offered" | "received">

/** Builds the report for status output and metrics. It contains no password. */
export function buildSessionReport({ name, desired, ribOut, session, counters, ...input }: ReportInput): SessionReport {
  return omitUndefined({
    name,
    address: desired.session.address,
    port: desired.session.port,
    myASN: desired.session.myASN,
    peerASN: desired.session.peerASN,
    state: session?.state ?? "idle",
    sinceMs: input.sinceMs,
    lostMs: input.lostMs,
    passwordChangedMs: input.passwordChangedMs,
    lastError: input.lastError,
    // Before the first advertisement, a prefix is counted once for each group that contains it.
    prefixesDesired: ribOut?.wanted ?? countPrefixes(desired.session, desired.routes),
    prefixesSent: ribOut?.sent.size ?? 0,
    updatesSent: input.updatesSent,
    messages: { sent: counters.sent.counts, received: counters.received.counts },
    ups: input.ups,
    downs: input.downs,
    ...input.opens,
    ...buildNegotiatedReport(session),
    transport: transportOf(desired.session, input.local, input.remote),
    ...importedIn(desired.session, input.importing, input.rejected),
    lastNotification: input.lastNotification,
  })
}

function importedIn(
  { import: settings }: SessionSettings,
  importing: RouteImportState | undefined,
  rejected: RejectionCounts,
): Pick<SessionReport, "imported"> {
  return settings === undefined ? {} : { imported: buildImportReport(settings, importing, rejected) }
}

/**
 * The maximum number of capabilities in a report. An OPEN can hold two thousand, but real routers send fewer than
 * twenty.
 */
const maxCapabilities = 64

export const listCapabilities = ({ capabilities }: Open): readonly CapabilityReport[] =>
  capabilities.slice(0, maxCapabilities).map((one) => ({ code: getCapabilityCode(one), text: describeCapability(one) }))

function transportOf(
  settings: SessionSettings,
  local: Endpoint | undefined,
  remote: Endpoint = settings,
): TransportReport {
  const { password, authentication, ttlSecurityHops, interface: device, vrf } = settings
  return omitUndefined({
    local: local && { address: local.address, port: local.port },
    remote: { address: remote.address, port: remote.port },
    authentication: authentication !== undefined ? "ao" : password === undefined ? "none" : "md5",
    ttlSecurityHops,
    interface: device,
    vrf,
  })
}

function buildNegotiatedReport(session: Session | undefined): Pick<SessionReport, "negotiated"> {
  if (session?.state !== "established" || session.negotiated === undefined) return {}
  const { peerASN, peerIdentifier, holdSeconds, families, fourOctet, ...rest } = session.negotiated
  const { extendedMessage, extendedNextHop, routeRefresh, gracefulRestart } = rest
  return {
    negotiated: omitUndefined({
      peerASN,
      peerRouterId: peerIdentifier,
      holdSeconds,
      keepaliveSeconds: getKeepaliveSeconds(session),
      families,
      fourOctetAs: fourOctet,
      extendedMessage,
      extendedNextHop,
      routeRefresh,
      gracefulRestart: gracefulRestart !== undefined,
      restart: gracefulRestart,
    }),
  }
}

/** Returns the NOTIFICATION that caused a change of state, if any. */
export function extractLastNotification(
  reason: SessionDownReason | undefined,
  atMs: number,
): Pick<SessionReport, "lastNotification"> {
  if (reason === undefined || !("notification" in reason)) return {}
  const { code, subcode } = reason.notification
  const direction = reason.kind === "notification-received" ? "received" : "sent"
  return { lastNotification: { direction, code, subcode, text: describeNotification(reason.notification), atMs } }
}
