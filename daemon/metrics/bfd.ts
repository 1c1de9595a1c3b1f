import type { BfdSessionReport } from "../../actors/bfd/messages.ts"
import type { MetricsExporter, MetricSamples } from "./exporter.ts"

/** The fields of a BFD session that both the native backend and FRR provide. */
export type BfdSessionCounters = Pick<BfdSessionReport, "peer" | "vrf" | "state"> & {
  readonly counters: Omit<BfdSessionReport["counters"], "pathLosses" | "sendErrors">
}

/** Exports the BFD metrics of MetalLB's FRR mode. */
export function exportBfdMetrics(exporter: MetricsExporter, sessions: readonly BfdSessionCounters[]): void {
  const labels = ["peer", "vrf"]
  // Group the sessions, because those that differ only in their source address have the same metric labels.
  const byPeer = Map.groupBy(sessions, ({ peer, vrf = "default" }) => `${peer} ${vrf}`)
  const toSamples = (value: (ofPeer: readonly BfdSessionCounters[]) => number): MetricSamples =>
    [...byPeer.values()].map((ofPeer) => [[ofPeer[0]?.peer ?? "", ofPeer[0]?.vrf ?? "default"], value(ofPeer)])
  exporter.gauge(
    "metallb_bfd_session_up",
    "BFD session state (1 is up, 0 is down)",
    labels,
    toSamples((ofPeer) => Number(ofPeer.every(({ state }) => state === "up"))),
  )
  const counters = [
    ["control_packet_input", "controlPacketInput", "Number of received BFD control packets"],
    ["control_packet_output", "controlPacketOutput", "Number of sent BFD control packets"],
    ["echo_packet_input", "echoPacketInput", "Number of received BFD echo packets"],
    ["echo_packet_output", "echoPacketOutput", "Number of sent BFD echo packets"],
    ["session_up_events", "sessionUpEvents", "Number of BFD session up events"],
    ["session_down_events", "sessionDownEvents", "Number of BFD session down events"],
    ["zebra_notifications", "notifications", "Number of BFD session state changes that were reported to BGP"],
  ] as const
  for (const [name, key, help] of counters)
    exporter.counter(
      `metallb_bfd_${name}`,
      help,
      labels,
      toSamples((ofPeer) => ofPeer.reduce((sum, { counters }) => sum + counters[key], 0)),
    )
}
