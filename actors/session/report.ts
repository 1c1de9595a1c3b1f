import type { IpAndPort } from "../../common/host-network.ts"
import { describeNotification } from "../../protocols/bgp/notification.ts"
import { getCapabilityCode } from "../../protocols/bgp/capability.ts"
import { describeCapability } from "../../protocols/bgp/capability-text.ts"
import type { OpenMessage } from "../../protocols/bgp/open.ts"
import { getKeepaliveSeconds, type BgpSession } from "../../protocols/bgp/session.ts"
import type { SessionDownReason } from "../../protocols/bgp/down-reason.ts"
import type { BlockedFamily } from "../../protocols/bgp/failure.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { buildImportReport } from "./import-state.ts"
import type {
  BgpCapabilityReport,
  DesiredBgpPeer,
  LastBgpNotification,
  NegotiatedReport,
  BgpSessionReport,
  BgpPeerSettings,
  TransportReport,
} from "./messages.ts"
import { getConnection, type PeerState } from "./peer-state.ts"
import { countPrefixes } from "./routes.ts"

/** Builds the report on one BGP session, for status output and metrics. The report contains no password. */
export function buildSessionReport(state: PeerState, desired: DesiredBgpPeer): BgpSessionReport {
  const { config, ribOut, session, counters, listenError, lastError } = state
  const connection = getConnection(state)
  return omitUndefined({
    name: config.name,
    address: desired.session.address,
    port: desired.session.port,
    myASN: desired.session.myASN,
    peerASN: desired.session.peerASN,
    state: session?.state ?? "idle",
    sinceMs: state.sinceMs,
    lostMs: state.lostMs,
    passwordChangedMs: state.passwordChangedMs,
    lastError: session?.state === "established" ? lastError : (listenError ?? lastError),
    failure: desired.session.unresolved === undefined ? state.failure : { kind: "unresolved" },
    blockedFamilies: listBlockedFamilies(state),
    // While the session is not established, the number of prefixes is only an estimate. A prefix with two sets of path
    // attributes may be counted twice.
    prefixesDesired: ribOut?.wanted ?? countPrefixes(desired.session, desired.routes),
    prefixesSent: ribOut?.sent.size ?? 0,
    prefixesRefused: ribOut?.refused.length || undefined,
    updatesSent: state.updatesSent,
    messages: { sent: counters.sent.counts, received: counters.received.counts },
    malformedMessages: counters.malformed || undefined,
    ups: state.ups,
    downs: state.downs,
    ...state.opens,
    reducedOffer: session?.fallback && true,
    negotiated: buildNegotiatedReport(session),
    transport: buildTransportReport(desired.session, connection?.localEnd, connection?.remoteEnd),
    imported: desired.session.import && buildImportReport(desired.session.import, state.importing, state.rejected),
    lastNotification: state.lastNotification,
  })
}

function listBlockedFamilies({ ribOut, session }: PeerState): readonly BlockedFamily[] | undefined {
  const blocked = (["ipv4", "ipv6"] as const).flatMap((family): readonly BlockedFamily[] => {
    const { kind = "reachable" } = ribOut?.context.nextHops[family] ?? {}
    if (kind === "reachable") return []
    if (kind === "family-disabled") return [{ family, reason: "disabled" }]
    return [{ family, reason: session?.negotiated?.families.includes(family) ? "no-next-hop" : "not-negotiated" }]
  })
  return blocked.length === 0 ? undefined : blocked
}

/** The maximum number of BGP capabilities to report per OPEN. An OPEN can hold 2000, but real routers send fewer than 20. */
const maxCapabilities = 64

export const listCapabilities = ({ capabilities }: OpenMessage): readonly BgpCapabilityReport[] =>
  capabilities
    .slice(0, maxCapabilities)
    .map((capability) => ({ code: getCapabilityCode(capability), text: describeCapability(capability) }))

function buildTransportReport(
  settings: BgpPeerSettings,
  local: IpAndPort | undefined,
  remote: IpAndPort = settings,
): TransportReport {
  const { password, ttlSecurityHops, interface: device, vrf } = settings
  return omitUndefined({
    local: local && { address: local.address, port: local.port },
    remote: { address: remote.address, port: remote.port },
    authentication: password === undefined ? "none" : "md5",
    ttlSecurityHops,
    interface: device,
    vrf,
  })
}

function buildNegotiatedReport(session: BgpSession | undefined): NegotiatedReport | undefined {
  if (session?.state !== "established" || session.negotiated === undefined) return undefined
  const { peerASN, peerIdentifier, holdSeconds, families, fourOctet, ...rest } = session.negotiated
  const { extendedMessage, extendedNextHop, routeRefresh, gracefulRestart } = rest
  return omitUndefined({
    peerASN,
    peerRouterId: peerIdentifier,
    holdSeconds,
    holdCause: holdSeconds === session.proposed?.holdSeconds ? session.proposed.cause : "router",
    keepaliveSeconds: getKeepaliveSeconds(session),
    families,
    fourOctetAs: fourOctet,
    extendedMessage,
    extendedNextHop,
    routeRefresh,
    gracefulRestart: gracefulRestart !== undefined,
    restart: gracefulRestart,
  })
}

/** Returns the NOTIFICATION that caused a change of state, if any. */
export function extractLastNotification(
  reason: SessionDownReason | undefined,
  atMs: number,
): LastBgpNotification | undefined {
  if (reason === undefined || !("notification" in reason)) return undefined
  const { code, subcode } = reason.notification
  const direction = reason.kind === "notification-received" ? "received" : "sent"
  return { direction, code, subcode, text: describeNotification(reason.notification), atMs }
}
