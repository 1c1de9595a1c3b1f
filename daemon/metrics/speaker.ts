import type { ElectionPoliciesStatus, SpeakerMetrics } from "../../actors/announcer/messages.ts"
import type { LivenessReport } from "../../actors/layer2/messages.ts"
import type { BfdDropReason } from "../../actors/bfd/demultiplex.ts"
import { failureCauses } from "../../cluster/liveness/state.ts"
import { exportBfdMetrics } from "./bfd.ts"
import { exportBgpMetrics } from "./bgp.ts"
import { apiGroup } from "../../common/api-group.ts"
import { exportDrainingMetrics } from "./draining.ts"
import { exportNatMetrics } from "./nat.ts"
import { type MetricsExporter, toSingleSample, toSamplesByKey } from "./exporter.ts"
import { exportRouteImportMetrics } from "./import.ts"
import { exportClientMetrics } from "./metrics.ts"
import { exportWitnessMetrics } from "./witness.ts"
import type { WorkQueueMetrics } from "./work.ts"
import { exportApiAddressMetrics } from "./api-address.ts"

const drainCauses = ["drain-command", "drain-taint", "out-of-service", "leaving"] as const
const frameDropReasons = [
  "malformed",
  "own-frame",
  "group-sender",
  "no-source-ll",
  "packet-limit",
  "malformed-claim",
  "group-claim",
  "malformed-heartbeat",
  "unauthenticated-heartbeat",
]
const bfdDropReasons: readonly BfdDropReason[] = [
  "truncated",
  "bad-version",
  "bad-length",
  "zero-multiplier",
  "multipoint",
  "zero-discriminator",
  "unknown-session",
  "authenticated",
  "ttl",
  "no-session",
]

/** Exports the speaker's metrics. Metrics that also exist in MetalLB have the same names and labels. */
export function exportSpeakerMetrics(exporter: MetricsExporter, metrics: SpeakerMetrics): void {
  const { node, layer2, sessions, members = [] } = metrics
  exporter.gauge("troupe_speaker_info", "Always 1. Names the node of this speaker", ["node"], [[[node], 1]])
  exporter.gauge(
    "troupe_member_up",
    "1 if a node answers the checks between the speakers (gossip), and 0 if it does not. The label member names the node. Each speaker lists all nodes that have a speaker Pod and do not answer, but at most three nodes that do",
    ["member"],
    members.map(({ name, isUp }) => [[name], Number(isUp)]),
  )

  exportAnnouncements(exporter, metrics)
  exportFrameMetrics(exporter, layer2)
  exportNodeMetrics(exporter, metrics)
  if (layer2.liveness !== undefined) exportLivenessMetrics(exporter, layer2.liveness)
  if (metrics.policies !== undefined) exportPolicyMetrics(exporter, metrics.policies)
  exportWitnessMetrics(exporter, metrics.witness)
  exportDrainingMetrics(exporter, metrics.draining)
  exportNatMetrics(exporter, metrics.nat)
  exportApiAddressMetrics(exporter, metrics.apiAddress)

  exportBgpMetrics(exporter, sessions)
  exportRouteImportMetrics(exporter, sessions, metrics)
  exportBfdMetrics(exporter, metrics.bfd)
  exporter.counter(
    "troupe_bfd_packets_dropped_total",
    "Dropped BFD packets, by reason",
    ["reason"],
    toSamplesByKey(metrics.bfdDropped ?? {}, metrics.bfd.length === 0 ? [] : bfdDropReasons),
  )

  exportClientMetrics(exporter, {
    updates: metrics.updates,
    // In MetalLB, this counts configurations that lack the pool of an announced Service, which Troupe accepts.
    updateErrors: 0,
    configuration: { loaded: metrics.isConfigurationLoaded, stale: metrics.isConfigurationStale },
  })
}

function exportAnnouncements(exporter: MetricsExporter, { node, announced, unannounced = [] }: SpeakerMetrics): void {
  exporter.gauge(
    "troupe_unannounced_address",
    "1 for each Service address that lacks an announcement, according to this speaker. The label reason is no-node (no node announces it, an outage), no-endpoints (the Service has no Pods at all), no-layer2 (only BGP works) or no-bgp (only layer 2 works)",
    ["service", "ip", "reason"],
    unannounced.values().map(({ service, ip, reason }) => [[service, ip, reason], 1]),
  )
  exporter.gauge(
    "troupe_blocked_announcement",
    "1 if this node should announce a Service (see metallb_speaker_announced), but cannot. The label reason says what is missing: a BGP peer (no-peer), a network interface (no-interface) or the capability NET_RAW (no-net-raw)",
    ["service", "protocol", "node", "ip", "reason"],
    announced
      .values()
      .filter(({ blocker }) => blocker !== undefined)
      .map(({ service, protocol, ip, blocker = "" }) => [[service, protocol, node, ip, blocker], 1]),
  )
  exporter.gauge(
    "metallb_speaker_announced",
    "Services being announced from this node. The metric shows the desired state, not whether the Services are reachable",
    ["service", "protocol", "node", "ip"],
    announced.values().map(({ service, protocol, ip }) => [[service, protocol, node, ip], 1]),
  )
}

function exportFrameMetrics(exporter: MetricsExporter, layer2: SpeakerMetrics["layer2"]): void {
  exporter.counter(
    "metallb_layer2_requests_received",
    "Number of layer2 requests received for owned IPs",
    ["ip"],
    toSamplesByKey(layer2.requestsReceived),
  )
  exporter.counter(
    "metallb_layer2_responses_sent",
    "Number of layer2 responses sent for owned IPs",
    ["ip"],
    toSamplesByKey(layer2.responsesSent),
  )
  exporter.counter(
    "metallb_layer2_gratuitous_sent",
    "Number of gratuitous layer2 packets sent for owned IPs",
    ["ip"],
    toSamplesByKey(layer2.gratuitousSent),
  )
  exporter.counter(
    "troupe_layer2_frames_dropped_total",
    "Invalid ARP and NDP frames that were dropped, by reason",
    ["reason"],
    toSamplesByKey(layer2.dropped ?? {}, frameDropReasons),
  )
}

/** Exports why this node gives up its addresses, and how the handovers went. */
function exportNodeMetrics(exporter: MetricsExporter, metrics: SpeakerMetrics): void {
  exporter.gauge(
    "troupe_draining",
    "1 while this node is being drained, otherwise 0. The label cause is drain-command, drain-taint, out-of-service or leaving",
    ["cause"],
    drainCauses.map((cause) => [[cause], Number(metrics.ineligibleReason === cause)]),
  )
  exporter.gauge(
    "troupe_last_resort",
    "1 while Troupe avoids this node, so that the node announces a Service only if no other node can. The label reason says why. At other times, the metric is absent",
    ["reason"],
    metrics.lastResort === undefined ? [] : [[[metrics.lastResort], 1]],
  )
  exporter.gauge(
    "troupe_kube_proxy_up",
    "0 once kube-proxy on this node has failed its health check for a minute, otherwise 1. Absent if kube-proxy has never passed the health check",
    [],
    metrics.isKubeProxyUp === undefined ? [] : [[[], Number(metrics.isKubeProxyUp)]],
  )
  exporter.counter(
    "troupe_layer2_handovers_total",
    "Layer 2 addresses handed over to another node, by outcome. The outcome is confirmed if the other node announced the address before the deadline, and timeout otherwise",
    ["outcome"],
    toSamplesByKey(metrics.handovers),
  )
}

/** Returns the metrics of the speaker's work queues. Each queue is named after the MetalLB controller that does the same work. */
export function listSpeakerQueues(metrics: SpeakerMetrics): readonly WorkQueueMetrics[] {
  const { deciding, configuring } = metrics
  return [
    ...(deciding ? [{ name: "service", counts: deciding, workers: 1 }] : []),
    ...(configuring ? [{ name: "bgppeer", counts: configuring, workers: 1, isUnqueued: true }] : []),
  ]
}

/**
 * Exports the metrics of the L2Advertisement annotation `election-policy`, which changes how the announcing node is
 * chosen.
 */
function exportPolicyMetrics(exporter: MetricsExporter, { state }: ElectionPoliciesStatus): void {
  exporter.gauge(
    "troupe_layer2_election_policies",
    `1 if the speaker follows the L2Advertisement annotation ${apiGroup}/election-policy to choose the node that announces an address. 0 if it chooses the node as MetalLB does`,
    [],
    toSingleSample(state === "on"),
  )
}

/** Exports the metrics of layer 2 failure detection. */
function exportLivenessMetrics(
  exporter: MetricsExporter,
  { counts, taken, yielded, standingIn = [] }: LivenessReport,
): void {
  exporter.counter(
    "troupe_layer2_takeovers_total",
    "Fast failovers in which this node took over a layer 2 address from a failed node. The reason label tells how the other node failed",
    ["reason"],
    toSamplesByKey(counts.takeovers, failureCauses),
  )

  const counters = [
    [
      "troupe_layer2_yields_total",
      counts.yields,
      "Times that this node stopped announcing an IP address, and left it to a node that Troupe prefers for that address",
    ],
    [
      "troupe_layer2_contests_total",
      counts.contests,
      "Times that another speaker announced an address that this node announces",
    ],
    [
      "troupe_layer2_conflicts_total",
      counts.conflicts,
      "Times that a host outside the cluster announced an address that this node announces",
    ],
    [
      "troupe_layer2_split_brains_total",
      counts.splits,
      "Times that this speaker saw a node announce a layer 2 address, although the checks between the speakers (gossip) reported that node as dead. This is called a split brain",
    ],
    [
      "troupe_layer2_pauses_total",
      counts.pauses,
      "Times that this speaker's thread for ARP, NDP and heartbeats ran more than 100 ms late, usually because the node was overloaded",
    ],
    ["troupe_layer2_probes_sent_total", counts.probesSent, "Heartbeat pings sent to other speakers"],
    [
      "troupe_layer2_probes_missed_total",
      counts.probesMissed,
      "Heartbeat pings that another speaker did not acknowledge in time",
    ],
  ] as const
  for (const [name, count, help] of counters) exporter.counter(name, help, [], toSingleSample(count))

  exporter.gauge(
    "troupe_layer2_taken_addresses",
    "Addresses that this node announces because the node that should announce them has failed",
    [],
    toSingleSample(taken.length),
  )
  exporter.gauge(
    "troupe_layer2_stand_in_addresses",
    "Addresses for which this node answers ARP and NDP in place of another node whose speaker is gone. The replies carry that other node's MAC address",
    [],
    toSingleSample(standingIn.length),
  )
  exporter.gauge(
    "troupe_layer2_yielded_addresses",
    "Number of IP addresses that this node was chosen to announce, but does not announce because another node already does",
    [],
    toSingleSample(yielded.length),
  )
}
