import type { SourceMetrics } from "../../actors/address-source/pool-keeper.ts"
import type { MetricsExporter } from "./exporter.ts"

/** The label is `pool`, as in the allocator's metrics, because a source and its pool have one name. */
export function exportSourceMetrics(exporter: MetricsExporter, sources: readonly SourceMetrics[]): void {
  exporter.gauge(
    "troupe_address_source_condition",
    "1 if this condition of the AddressSource is True, otherwise 0",
    ["pool", "condition"],
    sources.flatMap(({ name, status: { conditions = [] } }) =>
      conditions.map(({ type, status }) => [[name, type], Number(status === "True")] as const),
    ),
  )
  exporter.gauge(
    "troupe_address_source_unleased",
    "Number of DHCP leases that the AddressSource can still take before it reaches its maximum",
    ["pool"],
    sources.flatMap(({ name, unleased }) => (unleased === undefined ? [] : [[[name], unleased] as const])),
  )
}
