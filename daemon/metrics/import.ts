import type { BgpReport, BgpSessionReport } from "../../actors/session/messages.ts"
import { importRejections } from "../../protocols/bgp/rib-in.ts"
import { type MetricsExporter, type MetricSamples, toSingleSample } from "./exporter.ts"

/** Exports the metrics of routes that are learned from BGP peers, and of the sockets that accept incoming BGP connections. */
export function exportRouteImportMetrics(
  exporter: MetricsExporter,
  sessions: readonly BgpSessionReport[],
  { listeners = [], kernel }: Pick<BgpReport, "listeners" | "kernel">,
): void {
  const importing = sessions.flatMap(({ address, port, transport, imported }) =>
    imported === undefined ? [] : [{ labels: [`${address}:${port}`, transport.vrf ?? "default"], imported }],
  )
  exporter.gauge(
    "troupe_bgp_imported_prefixes",
    "Number of routes that this node has received from a BGP router and imported into its routing table",
    ["peer", "vrf"],
    importing.map(({ labels, imported }) => [labels, imported.accepted]),
  )
  exporter.counter(
    "troupe_bgp_import_rejected_total",
    "Number of routes that a BGP router sent to this node, and that the node refused to import. The label reason says why",
    ["peer", "vrf", "reason"],
    importing.flatMap(({ labels, imported }) =>
      importRejections.map((reason) => [[...labels, reason], imported.rejected[reason]] as const),
    ),
  )

  exportListenerMetrics(exporter, listeners)
  if (kernel !== undefined) exportKernelMetrics(exporter, kernel)
}

function exportListenerMetrics(exporter: MetricsExporter, listeners: NonNullable<BgpReport["listeners"]>): void {
  const labels = ["address", "port", "vrf"]
  const toListenerSamples = (value: (listener: (typeof listeners)[number]) => number): MetricSamples =>
    listeners.map((listener) => [[listener.address, String(listener.port), listener.vrf ?? "default"], value(listener)])
  exporter.gauge(
    "troupe_bgp_listener_up",
    "1 if the speaker listens for BGP connections on this port, 0 if it does not",
    labels,
    toListenerSamples(({ error }) => Number(error === undefined)),
  )
  exporter.counter(
    "troupe_bgp_connections_accepted_total",
    "Incoming BGP connections that were accepted from configured peers",
    labels,
    toListenerSamples(({ accepted }) => accepted),
  )
  exporter.counter(
    "troupe_bgp_connections_refused_total",
    "Incoming BGP connections that were refused, for example because their source is not a configured peer",
    labels,
    toListenerSamples(({ refused }) => refused),
  )
}

function exportKernelMetrics(exporter: MetricsExporter, kernel: NonNullable<BgpReport["kernel"]>): void {
  exporter.gauge(
    "troupe_kernel_routes",
    "Routes imported from BGP peers that are installed in the kernel",
    [],
    toSingleSample(kernel.routes),
  )
  exporter.gauge(
    "troupe_kernel_rules",
    "Number of policy routing rules that the speaker installed in the kernel for imported BGP routes",
    [],
    toSingleSample(kernel.rules),
  )
  exporter.gauge(
    "troupe_kernel_routes_unreachable",
    "Number of routes imported from BGP routers whose gateway (next hop) this node cannot reach",
    [],
    toSingleSample(kernel.unreachable),
  )
  exporter.gauge(
    "troupe_kernel_changes_failed",
    "Number of route and rule changes that the kernel rejected during the latest import of BGP routes",
    [],
    toSingleSample(kernel.failed),
  )
}
