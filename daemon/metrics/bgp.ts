import type { BgpMessageCounts, BgpSessionReport } from "../../actors/session/messages.ts"
import type { MetricsExporter, MetricSamples } from "./exporter.ts"

/** The fields of a BGP session that both the native backend and FRR provide. */
export type BgpSessionCounters = Pick<
  BgpSessionReport,
  "address" | "port" | "state" | "prefixesSent" | "updatesSent" | "messages"
> & { readonly transport: Pick<BgpSessionReport["transport"], "vrf"> }

const labels = ["peer", "vrf"]

/** Exports the BGP metrics of MetalLB's native and FRR modes, so that either dashboard works. `peer` is `<address>:<port>`. */
export function exportBgpMetrics(exporter: MetricsExporter, all: readonly BgpSessionReport[]): void {
  const isUnresolved = ({ failure }: BgpSessionReport) => failure?.kind === "unresolved"
  exporter.gauge(
    "troupe_bgp_peer_unresolved",
    "1 if this node has no session for a BGPPeer, because a setting that the BGPPeer takes from each node, such as the router's address, is missing or unusable",
    ["name"],
    all.filter(isUnresolved).map(({ name }) => [[name], 1]),
  )

  const sessions = all.filter((session) => !isUnresolved(session))
  exportBgpSessionMetrics(exporter, sessions)

  const { samples, sum } = groupByPeer(sessions)
  exporter.gauge(
    "metallb_bgp_pending_prefixes_total",
    "Number of prefixes that should be advertised on the BGP session",
    labels,
    sum(({ prefixesDesired }) => prefixesDesired),
  )
  exporter.gauge(
    "metallb_bgp_received_prefixes_total",
    "Number of prefixes from the BGP peer that are currently accepted for import into a kernel routing table",
    labels,
    samples((group) => {
      const counts = group.flatMap(({ imported }) => (imported === undefined ? [] : [imported.accepted]))
      return counts.length === 0 ? undefined : counts.reduce((a, b) => a + b, 0)
    }),
  )

  exporter.counter(
    "troupe_bgp_session_ups_total",
    "Times that the BGP session came up",
    labels,
    sum(({ ups }) => ups),
  )
  exporter.counter(
    "troupe_bgp_session_downs_total",
    "Times that an established BGP session went down",
    labels,
    sum(({ downs }) => downs),
  )
  exporter.counter(
    "troupe_bgp_malformed_messages_total",
    "Number of received BGP messages that could not be decoded, and were skipped",
    labels,
    samples((group) => group.reduce((count, { malformedMessages = 0 }) => count + malformedMessages, 0) || undefined),
  )
}

/** Exports the BGP metrics of MetalLB's FRR mode. */
export function exportBgpSessionMetrics(exporter: MetricsExporter, sessions: readonly BgpSessionCounters[]): void {
  const { samples, sum } = groupByPeer(sessions)
  exporter.gauge(
    "metallb_bgp_session_up",
    "BGP session state (1 is up, 0 is down)",
    labels,
    samples((group) => Number(group.every(({ state }) => state === "established"))),
  )
  exporter.gauge(
    "metallb_bgp_announced_prefixes_total",
    "Number of prefixes currently being advertised on the BGP session",
    labels,
    sum(({ prefixesSent }) => prefixesSent),
  )

  // Omit the BGP message metrics if no session counts its messages. With the frr-k8s backend, frr-k8s exports these metrics.
  const sumIfCounted = (value: (session: BgpSessionCounters) => number): MetricSamples =>
    sessions.some(({ messages }) => messages !== undefined) ? sum(value) : []
  exporter.counter(
    "metallb_bgp_updates_total",
    "Number of BGP UPDATE messages sent",
    labels,
    sumIfCounted(({ updatesSent }) => updatesSent),
  )
  for (const [name, direction, key, help] of messageCounters)
    exporter.counter(
      name,
      help,
      labels,
      sumIfCounted(({ messages }) => messages?.[direction][key] ?? 0),
    )
}

/** Groups BGP sessions by peer and VRF. Sessions that differ only in their source address have the same metric labels. */
function groupByPeer<Session extends BgpSessionCounters>(sessions: readonly Session[]) {
  const groups = Map.groupBy(sessions, ({ address, port, transport }) =>
    JSON.stringify([`${address}:${port}`, transport.vrf ?? "default"]),
  )
  /** Returns one metric sample for each peer and VRF. A peer is omitted if `value` returns undefined for its sessions. */
  const samples = (value: (group: readonly Session[]) => number | undefined): MetricSamples =>
    [...groups].flatMap(([key, group]) => {
      const result = value(group)
      return result === undefined ? [] : [[JSON.parse(key) as string[], result] as const]
    })
  const sum = (value: (session: Session) => number): MetricSamples =>
    samples((group) => group.reduce((total, session) => total + value(session), 0))
  return { samples, sum }
}

const messageCounters: readonly (readonly [
  name: string,
  direction: "sent" | "received",
  key: keyof BgpMessageCounts,
  help: string,
])[] = [
  ["metallb_bgp_opens_sent", "sent", "opens", "Number of BGP OPEN messages sent"],
  ["metallb_bgp_opens_received", "received", "opens", "Number of BGP OPEN messages received"],
  ["metallb_bgp_notifications_sent", "sent", "notifications", "Number of BGP NOTIFICATION messages sent"],
  ["metallb_bgp_updates_total_received", "received", "updates", "Number of BGP UPDATE messages received"],
  ["metallb_bgp_keepalives_sent", "sent", "keepalives", "Number of BGP KEEPALIVE messages sent"],
  ["metallb_bgp_keepalives_received", "received", "keepalives", "Number of BGP KEEPALIVE messages received"],
  ["metallb_bgp_route_refresh_sent", "sent", "routeRefreshes", "Number of BGP ROUTE-REFRESH messages sent"],
  ["metallb_bgp_total_sent", "sent", "total", "Number of BGP messages sent"],
  ["metallb_bgp_total_received", "received", "total", "Number of BGP messages received"],
  [
    "troupe_bgp_notifications_received_total",
    "received",
    "notifications",
    "Number of BGP NOTIFICATION messages received",
  ],
  [
    "troupe_bgp_route_refresh_received_total",
    "received",
    "routeRefreshes",
    "Number of BGP ROUTE-REFRESH messages received",
  ],
]
