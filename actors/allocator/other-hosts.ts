import { isDeepStrictEqual } from "node:util"
import type { ConfigResources } from "../../config/objects.ts"
import {
  type AddressesInUse,
  apiServerUser,
  findConfiguredAddresses,
  isOtherHost,
  ownApiUser,
} from "../../decisions/allocation/addresses-in-use.ts"
import { findPool } from "../../decisions/allocation/pool-index.ts"
import { type AllocatorState, enqueueService } from "./allocator-state.ts"
import type { AllocatorContext } from "./messages.ts"
import { onAddressReleased } from "./reconcile.ts"

/** Replaces the uses that one source knows of, and requeues the waiting Services if a pool gains an address by that. */
export function setKnownUses(state: AllocatorState, source: string, uses: AddressesInUse | undefined): void {
  const freed = state.claims.setKnownUses(source, uses)
  if (freed.some((address) => findPool(state.directory.definitions, [address]))) onAddressReleased(state)
}

/** Records the addresses that nodes, routers and other hosts use, and queues the Services that have one whose use has changed. */
export function updateKnownUses(state: AllocatorState, resources: ConfigResources): void {
  const uses = findConfiguredAddresses(resources)
  setKnownUses(state, "configuration", uses)

  const [before, hosts] = [state.otherHosts, new Map(uses.entries().filter(([, use]) => isOtherHost(use)))]
  const changed = new Set(
    [...before.keys(), ...hosts.keys()].filter((ip) => !isDeepStrictEqual(before.get(ip), hosts.get(ip))),
  )
  state.otherHosts = hosts
  if (changed.size === 0) return
  for (const [key, { last }] of state.services)
    if (key === state.running?.key || last?.assignment?.addresses.some((address) => changed.has(address)))
      enqueueService(state, key)
}

/** Publishes the API server's addresses that are in a pool. The commands may reach it through a proxy, and see another certificate. */
export function reportApiAddresses(
  state: AllocatorState,
  { apiAddresses, ownApiAddress }: ConfigResources,
  context: AllocatorContext,
): void {
  const all = ownApiAddress === undefined ? apiAddresses : [...new Set([...(apiAddresses ?? []), ownApiAddress])]
  const pooled = all?.filter((address) => findPool(state.directory.definitions, [address]))
  if (pooled === undefined || isDeepStrictEqual(pooled, state.reportedApiAddresses)) return
  state.reportedApiAddresses = pooled
  const hosts = new Map(pooled.map((ip) => [ip, ip === ownApiAddress ? ownApiUser : apiServerUser]))
  context.send(state.config.writer, { kind: "other-hosts", hosts })
}
