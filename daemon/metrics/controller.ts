import type { AllocatorMetrics, StatusWriterMetrics } from "../../actors/allocator/messages.ts"
import { type MetricsExporter, type MetricSamples, toSingleSample, toSamplesByKey } from "./exporter.ts"
import type { Leadership } from "../leadership.ts"
import { exportClientMetrics } from "./metrics.ts"
import type { WorkQueueMetrics } from "./work.ts"
import { apiGroup } from "../../common/api-group.ts"

/** Metrics that only the leading controller has. */
export interface LeaderMetrics {
  readonly allocator: AllocatorMetrics
  readonly writer: StatusWriterMetrics
}

/**
 * Returns the metrics of the controller's work queues. Each queue is named after the MetalLB controller that does the same work.
 * The queue for status writes exists only in Troupe.
 */
export const listControllerQueues = (metrics: LeaderMetrics): readonly WorkQueueMetrics[] => [
  { name: "service", counts: metrics.allocator.deciding, workers: 1 },
  { name: "service-status", counts: metrics.writer.writing, workers: metrics.writer.workers },
  { name: "ipaddresspool", counts: metrics.allocator.configuring, workers: 1, isUnqueued: true },
]

/** Exports `metallb_k8s_client_*`. A standby or webhook-only controller loads no configuration, and reports none. */
export function exportControllerClient(exporter: MetricsExporter, active: LeaderMetrics | undefined): void {
  // As in MetalLB, a failed status write increments both the update counter and the error counter.
  const failedWrites = active?.writer.writing.results.error ?? 0
  exportClientMetrics(exporter, {
    updates: (active?.allocator.updates ?? 0) + failedWrites,
    updateErrors: (active?.allocator.updateErrors ?? 0) + failedWrites,
    configuration: active?.allocator.configuration,
  })
}

/** Exports the allocator's metrics. As in MetalLB, values above 2⁵³ are rounded. */
export function exportAllocatorMetrics(
  exporter: MetricsExporter,
  { pools, retiring, otherHosts, services, addresses, retention, renumbered }: AllocatorMetrics,
): void {
  exportPoolMetrics(exporter, pools)
  exporter.gauge(
    "troupe_pool_retiring",
    `1 if ${apiGroup}/exclude lists all addresses of the pool, and otherwise 0`,
    ["pool"],
    pools.values().map(({ pool }) => [[pool], Number(retiring.includes(pool))]),
  )
  exporter.gauge(
    "troupe_other_host_addresses",
    "Addresses in pools that a host outside the cluster answers for, or that the API server has",
    [],
    toSingleSample(otherHosts),
  )

  exporter.gauge(
    "troupe_retained_addresses",
    "Addresses of deleted Services that Troupe keeps in case the Service is created again",
    [],
    toSingleSample(retention.addresses),
  )
  exporter.counter(
    "troupe_address_retention_evictions_total",
    "Times that the controller forgot the former IP addresses of a Service, because the ConfigMap that stores them was full",
    [],
    toSingleSample(retention.evictions),
  )
  exporter.counter(
    "troupe_address_retention_errors_total",
    "Times that the ConfigMap that stores the previous addresses of Services was missing, damaged, unreadable or unwritable",
    [],
    toSingleSample(retention.errors),
  )
  exporter.counter(
    "troupe_renumbered_addresses_total",
    `Addresses that a pool with ${apiGroup}/keep-host-bits replaced, by host_part (kept or changed)`,
    ["host_part"],
    toSamplesByKey(renumbered),
  )

  exporter.gauge(
    "troupe_services",
    "Number of Services. The label state shows the progress of assigning their IP addresses",
    ["state"],
    toSamplesByKey(services),
  )
  exporter.gauge(
    "troupe_assigned_address",
    "1 for each address that is assigned to a Service. For the announcing node, see metallb_speaker_announced",
    ["service", "ip"],
    addresses.values().map(({ service, ip }) => [[service, ip], 1]),
  )
}

function exportPoolMetrics(exporter: MetricsExporter, pools: AllocatorMetrics["pools"]): void {
  type Pool = AllocatorMetrics["pools"][number]
  const gauges: readonly (readonly [string, string, (pool: Pool) => bigint])[] = [
    ["addresses_total", "Number of usable IP addresses, per pool", ({ total }) => total],
    [
      "ipv4_addresses_total",
      "Number of usable IPv4 addresses, per pool",
      ({ counters: { assigned, available } }) => assigned.ipv4 + available.ipv4,
    ],
    [
      "ipv6_addresses_total",
      "Number of usable IPv6 addresses, per pool",
      ({ counters: { assigned, available } }) => assigned.ipv6 + available.ipv6,
    ],
    ["addresses_in_use_total", "Number of IP addresses in use, per pool", ({ inUse }) => inUse],
    [
      "ipv4_addresses_in_use_total",
      "Number of IPv4 addresses in use, per pool",
      ({ counters }) => counters.assigned.ipv4,
    ],
    [
      "ipv6_addresses_in_use_total",
      "Number of IPv6 addresses in use, per pool",
      ({ counters }) => counters.assigned.ipv6,
    ],
    [
      "services_allocated_total",
      "Number of services with addresses of the pool, per pool",
      ({ services }) => BigInt(services),
    ],
  ]

  const toPoolSamples = (value: (pool: Pool) => bigint): MetricSamples =>
    pools.values().map((pool) => [[pool.pool], Number(value(pool))])
  for (const [name, help, value] of gauges)
    exporter.gauge(`metallb_allocator_${name}`, help, ["pool"], toPoolSamples(value))
}

/** Exports the gauge `troupe_leader`. If leader election is on, also exports client-go's `leader_election_master_status`. */
export function exportLeaderMetrics(
  exporter: MetricsExporter,
  { isLeading, lease }: Pick<Leadership, "isLeading" | "lease">,
): void {
  const isLeader = isLeading()
  exporter.gauge(
    "troupe_leader",
    "1 if this controller assigns addresses, 0 if it is the standby or cannot renew its Lease",
    [],
    toSingleSample(isLeader),
  )
  const name = lease()
  if (name === undefined) return
  exporter.gauge(
    "leader_election_master_status",
    "Gauge of if the reporting system is master of the relevant lease, 0 indicates backup, 1 indicates master",
    ["name"],
    [[[name], Number(isLeader)]],
  )
}
