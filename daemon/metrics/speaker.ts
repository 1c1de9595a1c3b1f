import type { ElectionPoliciesStatus, SpeakerMetrics } from "../../actors/announcer/messages.ts"
import type { LivenessReport } from "../../actors/layer2/messages.ts"
import { exportBfdMetrics } from "./bfd.ts"
import { exportBgpMetrics } from "./bgp.ts"
import type { MetricsExporter, MetricSamples } from "./exporter.ts"
import { exportRouteImportMetrics } from "./import.ts"
import { exportClientMetrics } from "./metrics.ts"
import { exportWitnessMetrics } from "./witness.ts"
import type { WorkQueueMetrics } from "./work.ts"

const drainCauses = ["drain-command", "drain-taint", "out-of-service", "leaving"] as const

/** Exports the speaker's metrics. Those of MetalLB keep their names and labels. */
export function exportSpeakerMetrics(to: MetricsExporter, metrics: SpeakerMetrics): void {
  const { node, announced, layer2, sessions } = metrics
  const byIp = (counts: Readonly<Record<string, number>>): MetricSamples =>
    Object.entries(counts).map(([ip, count]) => [[ip], count])
  const plain = (value: number): MetricSamples => [[[], value]]
  to.gauge(
    "metallb_speaker_announced",
    "Services being announced from this node. This is desired state only",
    ["service", "protocol", "node", "ip"],
    announced.map(({ service, protocol, ip }) => [[service, protocol, node, ip], 1]),
  )
  to.counter(
    "metallb_layer2_requests_received",
    "Number of layer2 requests received for owned IPs",
    ["ip"],
    byIp(layer2.requestsReceived),
  )
  to.counter(
    "metallb_layer2_responses_sent",
    "Number of layer2 responses sent for owned IPs",
    ["ip"],
    byIp(layer2.responsesSent),
  )
  to.counter(
    "metallb_layer2_gratuitous_sent",
    "Number of gratuitous layer2 packets sent for owned IPs",
    ["ip"],
    byIp(layer2.gratuitousSent),
  )
  to.counter(
    "troupe_layer2_frames_dropped_total",
    "Invalid ARP and NDP frames that were dropped, by reason",
    ["reason"],
    byIp(layer2.dropped ?? {}),
  )
  to.gauge(
    "troupe_draining",
    "1 while this node is draining, by cause",
    ["cause"],
    drainCauses.map((cause) => [[cause], Number(metrics.ineligibleReason === cause)]),
  )
  to.counter(
    "troupe_layer2_handovers_total",
    "Addresses handed over to another node, by whether the takeover was confirmed in time",
    ["outcome"],
    Object.entries(metrics.handOvers).map(([outcome, count]) => [[outcome], count]),
  )
  const { liveness } = layer2
  if (liveness !== undefined) livenessMetrics(to, liveness, plain)
  if (metrics.policies !== undefined) policyMetrics(to, metrics.policies)
  exportWitnessMetrics(to, metrics.witness)
  exportBgpMetrics(to, sessions)
  exportRouteImportMetrics(to, sessions, metrics)
  exportBfdMetrics(to, metrics.bfd)
  to.counter(
    "troupe_bfd_packets_dropped_total",
    "Dropped BFD packets, by reason",
    ["reason"],
    Object.entries(metrics.bfdDropped ?? {}).map(([reason, count = 0]) => [[reason], count]),
  )
  exportClientMetrics(to, {
    updates: metrics.updates,
    updateErrors: metrics.updateErrors,
    loaded: metrics.isConfigurationLoaded,
    stale: metrics.isConfigurationStale,
  })
}

/** Returns the work queues under the names of MetalLB's controllers. */
export function listSpeakerWorkQueues({ deciding, configuring }: SpeakerMetrics): readonly WorkQueueMetrics[] {
  return [
    ...(deciding ? [{ name: "service", counts: deciding, workers: 1 }] : []),
    ...(configuring ? [{ name: "bgppeer", counts: configuring, workers: 1, unqueued: true }] : []),
  ]
}

/** Exports the metrics of election policies. */
function policyMetrics(to: MetricsExporter, { state, claims }: ElectionPoliciesStatus): void {
  const on = Number(state === "on")
  to.gauge(
    "troupe_layer2_election_policies",
    "1 while election policies are active, 0 while they are off",
    [],
    [[[], on]],
  )
  to.gauge("troupe_layer2_sticky_claims", "Addresses that this node claims under the sticky policy", [], [[[], claims]])
}

/** Exports the metrics of layer 2 failure detection. */
function livenessMetrics(
  to: MetricsExporter,
  { counts, taken, yielded }: LivenessReport,
  plain: (value: number) => MetricSamples,
): void {
  to.counter(
    "troupe_layer2_takeovers_total",
    "Addresses taken over from a failed leader before gossip detected the failure, by reason",
    ["reason"],
    Object.entries(counts.takeovers).map(([reason, count]) => [[reason], count]),
  )
  const counters = [
    ["yields", "Addresses yielded to a higher-ranked speaker"],
    ["contests", "Times that another speaker announced an address of this node"],
    ["conflicts", "Times that a host outside the cluster announced an address of this node"],
    ["splits", "Times that a member announced an address while it was dead in gossip"],
    ["pauses", "Times that the layer 2 thread was stalled and reset its suspicions"],
    ["probesSent", "Heartbeat pings sent to other speakers"],
    ["probesMissed", "Heartbeat pings that were repeated because no ack arrived in time"],
  ] as const
  const names: Readonly<Record<(typeof counters)[number][0], string>> = {
    yields: "troupe_layer2_yields_total",
    contests: "troupe_layer2_contests_total",
    conflicts: "troupe_layer2_conflicts_total",
    splits: "troupe_layer2_split_brains_total",
    pauses: "troupe_layer2_pauses_total",
    probesSent: "troupe_layer2_probes_sent_total",
    probesMissed: "troupe_layer2_probes_missed_total",
  }
  for (const [key, help] of counters) to.counter(names[key], help, [], plain(counts[key]))
  to.gauge(
    "troupe_layer2_taken_addresses",
    "Addresses that this node announces in place of a failed leader",
    [],
    plain(taken.length),
  )
  to.gauge(
    "troupe_layer2_yielded_addresses",
    "Addresses yielded to another speaker although gossip elects this node",
    [],
    plain(yielded.length),
  )
}
