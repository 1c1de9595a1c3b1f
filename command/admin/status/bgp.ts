import { type HoldCause, shortHoldSeconds } from "../../../protocols/bgp/short-hold.ts"
import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import type { BfdSessionReport } from "../../../actors/bfd/messages.ts"
import type {
  NegotiatedReport,
  BgpMessageCounts,
  RoutesReport,
  BgpSessionReport,
} from "../../../actors/session/messages.ts"
import type { IpFamily } from "../../../protocols/ip.ts"
import { formatElapsed } from "../../../common/elapsed.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { describeRefusedEcho } from "../../../diagnosis/session-error.ts"
import { formatList, pluralize } from "../../../diagnosis/text.ts"
import { formatTable, toKeyValueTableRows } from "../table.ts"

/** One BGP session of one speaker, with its BFD sessions and routes. */
export interface SessionView {
  readonly node: string
  /** The node's time, in Unix milliseconds. */
  readonly nowMs?: number
  readonly session: BgpSessionReport
  /** The BFD sessions to this peer. */
  readonly bfd: readonly BfdSessionReport[]
  /** The routes of the session. They are present only with `--routes`. */
  readonly routes?: RoutesReport
}

/** Returns the BGP sessions of a speaker, sorted by peer name. */
export const listSessionViews = ({ node, nowMs, sessions, bfd }: SpeakerStatus): readonly SessionView[] =>
  [...sessions]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map((session) =>
      omitUndefined({ node, nowMs, session, bfd: bfd.filter((report) => monitorsPeer(report, session)) }),
    )

const monitorsPeer = (bfd: BfdSessionReport, { address, transport }: BgpSessionReport): boolean =>
  bfd.peer === address || (bfd.interface !== undefined && bfd.interface === transport.interface)

/** Formats a table of sessions, followed by their last errors. */
export function describeSessions(sessions: readonly SessionView[], localMs: number): string {
  const head = ["NODE", "PEER", "ADDRESS", "STATE", "SINCE", "LOST", "PREFIXES", "BFD", "HOLD TIME"]
  const rows = sessions.map(({ node, session, bfd, nowMs = localMs }) => [
    node,
    session.name,
    session.address === "" ? "-" : session.port === 179 ? session.address : formatHostPort(session),
    session.state,
    formatElapsed(nowMs - session.sinceMs),
    session.downs === 0 ? "-" : `${session.downs}x`,
    `${session.prefixesSent} of ${session.prefixesDesired}`,
    session.bfd ?? (bfd.map(({ state }) => state).join() || "-"),
    session.negotiated === undefined ? "-" : `${session.negotiated.holdSeconds}s${explainHold(session.negotiated)}`,
  ])

  const errors = sessions.flatMap((view) => {
    const { name, state, lastError } = view.session
    const subject = `${name} on ${view.node}`
    return [
      ...(lastError === undefined ? [] : [`${subject}${state === "established" ? " (resolved)" : ""}: ${lastError}`]),
      ...listWorkarounds(view).map((text) => `${subject}: ${text}`),
    ]
  })
  return [formatTable([head, ...rows]), ...(errors.length === 0 ? [] : ["", ...errors])].join("\n")
}

const holdTexts: Readonly<Record<HoldCause, string>> = {
  configured: "set in the BGPPeer",
  router: "set by the router",
  forgiving: "the router recovers quickly",
  unforgiving: "the router may recover slowly",
  refused: `the router refused ${shortHoldSeconds}s`,
  bfd: "BFD finds a dead node",
  alone: "no other node has a BGPPeer",
}

const explainHold = ({ holdCause }: NegotiatedReport): string => (holdCause ? ` (${holdTexts[holdCause]})` : "")

/** Names the routers that have refused the short hold time, each once. */
export function listHoldNotes(statuses: readonly SpeakerStatus[]): readonly string[] {
  const notes = statuses.flatMap(({ node, sessions }) =>
    sessions.flatMap(({ name, negotiated }) => {
      if (negotiated?.holdCause !== "refused") return []
      const text = `BGPPeer ${name} refused a hold time of ${shortHoldSeconds} s, so it is offered ${negotiated.holdSeconds} s, and keeps a dead node's routes that long`
      return { node, text }
    }),
  )
  return Array.from(
    Map.groupBy(notes, ({ text }) => text),
    ([text, all]) => `${formatList(all.map(({ node }) => node))}: ${text}`,
  )
}

/** Lists what the speaker does to keep the session with this router. */
const listWorkarounds = ({ node, session: { name, reducedOffer, malformedMessages }, bfd }: SessionView): string[] => [
  ...(reducedOffer ? ["the peer refused an OPEN, so this node offers fewer capabilities"] : []),
  ...(malformedMessages ? [`skipped ${pluralize(malformedMessages, "malformed message")} from the peer`] : []),
  ...(bfd.some(({ refusesEcho }) => refusesEcho) ? [describeRefusedEcho(node, name)] : []),
]

const formatHostPort = ({ address, port }: { readonly address: string; readonly port: number }): string =>
  address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`

/** Formats the details of one session. */
export function describeSession(view: SessionView, localMs: number): string {
  const { node, session, routes, nowMs = localMs } = view
  const { name, state, sinceMs } = session
  const lines = [`${name} on ${node}: ${state} for ${formatElapsed(nowMs - sinceMs)}, since ${formatTime(sinceMs)}`, ""]

  const items = [
    ...(session.failure?.kind === "unresolved" ? [] : describePeer(session)),
    ["came up", `${formatCount(session.ups)}, lost ${formatCount(session.downs)}`],
    ...(session.lastError === undefined ? [] : [["last error", session.lastError]]),
    ...describeLastNotification(session),
    ...toKeyValueTableRows("workarounds", listWorkarounds(view)),
    [
      "prefixes",
      `${session.prefixesDesired} wanted, ${session.prefixesSent} sent${session.messages === undefined ? "" : `, ${session.updatesSent} UPDATEs`}`,
    ],
    ...describeImport(session),
    ...(session.negotiated === undefined ? [] : describeNegotiated(session.negotiated)),
    ...describeCapabilities("offered", session.offered),
    ...describeCapabilities("received", session.received),
    ...listBfdRows(view, nowMs),
  ]

  lines.push(formatTable(items.map(([label = "", text = ""]) => [`  ${label}`, text])), "")
  if (session.messages !== undefined) lines.push(formatMessageCounts(session.messages))
  if (routes !== undefined) lines.push("", ...describeRoutes(routes))
  return lines.join("\n")
}

const formatTime = (ms: number): string => new Date(ms).toISOString()
const formatCount = (count: number): string => (count === 1 ? "once" : `${count} times`)

function describePeer({ transport, myASN, peerASN, negotiated }: BgpSessionReport): string[][] {
  const { local, remote, authentication, ttlSecurityHops, interface: device, vrf } = transport
  const signed = { none: "no authentication", md5: "signed with TCP MD5" }[authentication]
  const ttl = ttlSecurityHops === undefined ? "no TTL security" : `TTL security allows at most ${ttlSecurityHops} hops`
  const options = [signed, ttl]
  if (device !== undefined) options.push(`interface ${device}`)
  if (vrf !== undefined) options.push(`VRF ${vrf}`)
  return [
    ["transport", `${local === undefined ? "not connected" : formatHostPort(local)} to ${formatHostPort(remote)}`],
    ["", options.join(", ")],
    ["AS numbers", `local ${myASN}, remote ${negotiated?.peerASN ?? peerASN}`],
    ...(negotiated === undefined ? [] : [["router id", negotiated.peerRouterId]]),
  ]
}

function describeImport({ imported }: BgpSessionReport): string[][] {
  if (imported === undefined) return []
  const { accepted, maximum, surplus, rejected } = imported
  const left = Object.entries(rejected).filter(([, count]) => count > 0)
  return [
    ["imported", `${accepted} routes (limit ${maximum})`],
    ...(surplus ? [["", "the speaker dropped routes that exceeded the import limit"]] : []),
    ...(left.length === 0 ? [] : [["rejected", left.map(([reason, count]) => `${count} ${reason}`).join(", ")]]),
  ]
}

function describeLastNotification({ lastNotification }: BgpSessionReport): string[][] {
  if (lastNotification === undefined) return []
  const { direction, text, code, subcode, atMs } = lastNotification
  return [["last NOTIFICATION", `${direction} ${formatTime(atMs)}: ${text} (code ${code}, subcode ${subcode})`]]
}

function describeNegotiated(negotiated: NegotiatedReport): string[][] {
  const { holdSeconds, keepaliveSeconds, families, restart } = negotiated
  const timers =
    holdSeconds === 0
      ? "KEEPALIVE messages are off because the hold time is 0"
      : `hold ${holdSeconds} s${explainHold(negotiated)}, KEEPALIVE every ${round(keepaliveSeconds)} s`
  return [
    ["timers", timers],
    ["families", families.map(formatFamily).join(", ") || "none in common"],
    [
      "negotiated",
      [
        `4-octet AS ${formatYesNo(negotiated.fourOctetAs)}`,
        `route refresh ${negotiated.routeRefresh}`,
        `extended messages ${formatYesNo(negotiated.extendedMessage)}`,
        `extended next hop ${formatYesNo(negotiated.extendedNextHop)}`,
      ].join(", "),
    ],
    ...toKeyValueTableRows("graceful restart", describeGracefulRestart(restart)),
  ]
}

function describeGracefulRestart(restart: NegotiatedReport["restart"]): string[] {
  if (restart === undefined) return ["disabled"]
  return [
    `the peer keeps routes for ${restart.seconds} s after the session drops`,
    restart.notifications
      ? "graceful restart applies even after a BGP NOTIFICATION"
      : "graceful restart does not apply after a BGP NOTIFICATION",
  ]
}

const formatYesNo = (value: boolean): string => (value ? "yes" : "no")
const round = (seconds: number): string => String(Math.round(seconds * 10) / 10)
const formatFamily = (family: IpFamily): string => (family === "ipv4" ? "IPv4 unicast" : "IPv6 unicast")

/** Returns one table row for each BGP capability. */
const describeCapabilities = (label: string, capabilities: BgpSessionReport["offered"] = []): string[][] =>
  toKeyValueTableRows(
    label,
    capabilities.map(({ text }) => text),
  )

function listBfdRows({ session, bfd }: SessionView, nowMs: number): string[][] {
  if (session.bfd !== undefined) return [["BFD", session.bfd]]
  if (bfd.length === 0) return [["BFD", "disabled"]]
  return bfd.flatMap((report) => toKeyValueTableRows("BFD", describeBfd(report, nowMs)))
}

function describeBfd(
  { state, sinceMs, diagnostic, key, transmitIntervalMs, detectionTimeMs }: BfdSessionReport,
  nowMs: number,
): string[] {
  return [
    `${state} for ${formatElapsed(nowMs - sinceMs)} (${diagnostic}), ${key}`,
    `this node sends a BFD packet every ${round(transmitIntervalMs)} ms`,
    ...(detectionTimeMs === undefined ? [] : [`the BFD detection time is ${round(detectionTimeMs)} ms`]),
  ]
}

function formatMessageCounts({ sent, received }: NonNullable<BgpSessionReport["messages"]>): string {
  const rows: readonly (readonly [string, keyof BgpMessageCounts])[] = [
    ["OPEN", "opens"],
    ["UPDATE", "updates"],
    ["KEEPALIVE", "keepalives"],
    ["NOTIFICATION", "notifications"],
    ["ROUTE-REFRESH", "routeRefreshes"],
    ["all", "total"],
  ]
  return formatTable([
    ["  messages", "sent", "received"],
    ...rows.map(([title, key]) => [`  ${title}`, String(sent[key]), String(received[key])]),
  ])
}

function describeRoutes({ groups, refused, nextHops }: RoutesReport): string[] {
  const hops = Object.entries(nextHops).map(([family, hop]) => `${formatFamily(family as IpFamily)} by ${hop}`)
  const lines = [`  routes${hops.length === 0 ? "" : `, ${hops.join(", ")}`}`]
  for (const { localPref, communities, med, prepend, sent, waiting } of groups) {
    const attributes = [
      `local preference ${localPref}`,
      communities.length === 0 ? "no communities" : `communities ${communities.join(" ")}`,
      ...(med === undefined ? [] : [`MED ${med}`]),
      ...(prepend === undefined ? [] : [`AS path prepended ${formatCount(prepend)}`]),
    ]
    lines.push(`    ${attributes.join(", ")}`)
    for (const prefix of sent) lines.push(`      ${prefix}`)
    for (const prefix of waiting) lines.push(`      ${prefix}  not sent yet`)
  }
  for (const { prefix, reason } of refused) lines.push(`    ${prefix}  not sent: ${reason}`)
  if (groups.length === 0 && refused.length === 0) lines.push("    none")
  return lines
}
