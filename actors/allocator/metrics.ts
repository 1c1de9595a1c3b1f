import type { PoolStatus } from "../../config/cluster-api.ts"
import type { ParsedService } from "../../config/objects.ts"
import type { AllocatorState, ServiceTally } from "./allocator-state.ts"
import type { AllocatorMetrics } from "./messages.ts"
import { listAssignableRanges } from "../../decisions/allocation/capacity.ts"
import type { PoolCounters } from "../../decisions/allocation/pool-allocator.ts"
import { findPool } from "../../decisions/allocation/pool-index.ts"
import { parseCurrentAddresses } from "../../decisions/allocation/request.ts"

const emptyCounters: PoolCounters = { assigned: { ipv4: 0n, ipv6: 0n }, available: { ipv4: 0n, ipv6: 0n } }

/** Counts the assigned addresses of both families. */
export const countAddressesInUse = ({ assigned }: PoolCounters): bigint => assigned.ipv4 + assigned.ipv6

/** Converts a pool's counters to the status of its IPAddressPool. */
export const toPoolStatus = (name: string, { assigned, available }: PoolCounters): PoolStatus => ({
  name,
  assignedIPv4: assigned.ipv4,
  assignedIPv6: assigned.ipv6,
  availableIPv4: available.ipv4,
  availableIPv6: available.ipv6,
})

/**
 * Returns true if the controller has not seen a valid configuration since it started. It must still report ready, because its
 * admission webhook has to accept the edit that fixes the configuration.
 */
const isWithoutConfiguration = ({ isSynced, snapshot, errors }: AllocatorState): boolean =>
  isSynced && snapshot === undefined && errors.length > 0

/** An address counts once the API server has accepted it. */
export const listShownAddresses = (service: ParsedService): AllocatorMetrics["addresses"] =>
  service.type === "LoadBalancer" ? parseCurrentAddresses(service).map((ip) => ({ service: service.key, ip })) : []

function tallyServices(state: AllocatorState): ServiceTally {
  const services = { assigned: 0, waiting: 0, "not-wanted": 0, undecided: 0 }
  const holders = new Map<string, number>()
  const addresses: AllocatorMetrics["addresses"][number][] = []
  for (const { shown, last } of state.services.values()) {
    const decided = last?.verdict?.decision.state ?? "undecided"
    services[decided === "assigned" && shown.length === 0 ? "waiting" : decided]++
    for (const address of shown) addresses.push(address)
    for (const pool of last?.assignment?.byPool.keys() ?? []) holders.set(pool, (holders.get(pool) ?? 0) + 1)
  }
  return { services, holders, addresses }
}

export function collectAllocatorMetrics(state: AllocatorState): AllocatorMetrics {
  const { services, holders, addresses } = (state.tally ??= tallyServices(state))
  const { byAddress, evictions } = state.claims.retention
  const pools = [...state.pools].sort(([a], [b]) => (a < b ? -1 : 1))
  return {
    retiring: pools.flatMap(([name, { pool }]) =>
      pool.excluded && listAssignableRanges(pool).length === 0 ? name : [],
    ),
    pools: pools.map(([pool, { counters = emptyCounters }]) => {
      const { ipv4, ipv6 } = counters.available
      const total = countAddressesInUse(counters) + ipv4 + ipv6
      return { pool, inUse: countAddressesInUse(counters), total, counters, services: holders.get(pool) ?? 0 }
    }),
    services,
    addresses,
    otherHosts: state.otherHosts
      .keys()
      .filter((ip) => findPool(state.directory.definitions, [ip]))
      .toArray().length,
    reconciles: state.reconciles,
    retention: { addresses: byAddress.size, evictions, errors: state.retentionSync?.errors ?? 0 },
    renumbered: { ...state.renumbered },
    deciding: state.deciding.read(),
    configuring: state.configuring.read(),
    updates: state.updates,
    updateErrors: state.updateErrors,
    configuration: { loaded: state.snapshot !== undefined, stale: state.errors.length > 0, errors: state.errors },
    isReady: state.isReady || isWithoutConfiguration(state),
  }
}
