import type { PoolStatus } from "../../config/cluster-api.ts"
import type { AllocatorState } from "./allocator-state.ts"
import type { AllocatorMetrics } from "./messages.ts"
import type { PoolCounters } from "../../decisions/allocation/pool-allocator.ts"

const none: PoolCounters = { assigned: { ipv4: 0n, ipv6: 0n }, available: { ipv4: 0n, ipv6: 0n } }

export const inUse = ({ assigned }: PoolCounters): bigint => assigned.ipv4 + assigned.ipv6

export const statusOf = (name: string, { assigned, available }: PoolCounters): PoolStatus => ({
  name,
  assignedIPv4: assigned.ipv4,
  assignedIPv6: assigned.ipv6,
  availableIPv4: available.ipv4,
  availableIPv6: available.ipv6,
})

/**
 * The lists are in, and no configuration was valid so far. No Service can be looked at then. To wait for that would close
 * the webhook, by which the API server takes the edit that repairs the configuration.
 */
const isWithoutConfiguration = ({ synced, snapshot, faults }: AllocatorState): boolean =>
  synced && snapshot === undefined && faults.length > 0

export function metricsOf(state: AllocatorState): AllocatorMetrics {
  const services = { assigned: 0, waiting: 0, "not-wanted": 0, undecided: 0 }
  const holders = new Map<string, number>()
  const addresses: AllocatorMetrics["addresses"][number][] = []
  for (const [service, { last }] of state.services) {
    services[last?.verdict?.decision.state ?? "undecided"]++
    for (const ip of last?.verdict?.decision.ingress ?? []) addresses.push({ service, ip })
    for (const pool of last?.holding?.byPool.keys() ?? []) holders.set(pool, (holders.get(pool) ?? 0) + 1)
  }
  const { byAddress, evictions } = state.reservations.retention
  const pools = [...state.pools].sort(([a], [b]) => (a < b ? -1 : 1))
  return {
    pools: pools.map(([pool, { counters = none }]) => {
      const { ipv4, ipv6 } = counters.available
      const total = inUse(counters) + ipv4 + ipv6
      return { pool, inUse: inUse(counters), total, counters, services: holders.get(pool) ?? 0 }
    }),
    services,
    addresses,
    turns: state.turns,
    retention: { addresses: byAddress.size, evictions, errors: state.retentionSync?.errors ?? 0 },
    probes: { ...state.probes?.counts },
    deciding: state.deciding.read(),
    configuring: state.configuring.read(),
    updates: state.updates,
    updateErrors: state.updateErrors,
    configuration: { loaded: state.snapshot !== undefined, stale: state.faults.length > 0, faults: state.faults },
    ready: state.ready || isWithoutConfiguration(state),
  }
}
