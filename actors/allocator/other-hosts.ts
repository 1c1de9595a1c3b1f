import { isDeepStrictEqual } from "node:util"
import type { ConfigResources } from "../../config/objects.ts"
import { apiServerUser, findConfiguredAddresses, isOtherHost } from "../../decisions/allocation/addresses-in-use.ts"
import { findPool } from "../../decisions/allocation/pool-index.ts"
import { type AllocatorState, enqueueService } from "./allocator-state.ts"
import type { AllocatorContext } from "./messages.ts"
import { onAddressReleased } from "./reconcile.ts"

/** Records the addresses that nodes, routers and other hosts use, and queues the Services that gain or lose a warning by that. */
export function updateKnownUses(state: AllocatorState, resources: ConfigResources): void {
  const uses = findConfiguredAddresses(resources)
  if (state.claims.setKnownUses("configuration", uses)) onAddressReleased(state)

  const hosts = new Set(uses.keys().filter((address) => isOtherHost(uses.get(address))))
  const changed = hosts.symmetricDifference(state.otherHosts)
  state.otherHosts = hosts
  if (changed.size === 0) return
  for (const [key, { last }] of state.services)
    if (key === state.running?.key || last?.assignment?.addresses.some((address) => changed.has(address)))
      enqueueService(state, key)
}

/** Publishes the API server's addresses that are in a pool. The commands may reach it through a proxy, and see another certificate. */
export function reportApiAddresses(
  state: AllocatorState,
  { apiAddresses }: ConfigResources,
  context: AllocatorContext,
): void {
  const pooled = apiAddresses?.filter((address) => findPool(state.directory.definitions, [address]))
  if (pooled === undefined || isDeepStrictEqual(pooled, state.reportedApiAddresses)) return
  state.reportedApiAddresses = pooled
  context.send(state.config.writer, { kind: "other-hosts", hosts: new Map(pooled.map((ip) => [ip, apiServerUser])) })
}
