import { isDeepStrictEqual } from "node:util"
import { setOrDelete } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { AddressConflictProbeResult, AddressReservation, ReservationsByAddress } from "./address-candidate.ts"
import type { AddressesInUse } from "./addresses-in-use.ts"
import { findPoolContainingAddresses } from "./pool-index.ts"
import { parseCurrentAddresses, getValidRequestedAddresses } from "./request.ts"
import { ServiceAddressRetentionTable } from "./retention-table.ts"

type Pools = ReadonlyMap<string, Pool>

/** The inputs of an allocation decision besides the Service and the pools. */
export interface AddressRetentionAndConflictInputs {
  /** Addresses that a Service of this namespace and name had, in order of preference. */
  readonly retained?: readonly Ip[]
  /** The addresses that the Service had, has or requests, but that something else uses, such as a node. */
  readonly knownUses?: AddressesInUse
  /**
   * Controls the ARP or NDP probe that checks a new address for conflicts. With `required`, the probe must run first if the pool
   * enables it. With `timed-out`, it is skipped, because no speaker responded in time. Absent in a simulated allocation.
   */
  readonly probing?: "required" | "timed-out"
}

/**
 * Tracks the reasons not to assign an address: it is retained for a Service, is used elsewhere, or has a conflict according to a
 * probe. The data is independent of the pools, so it survives their reconfiguration.
 */
export class AddressReservationTracker {
  readonly retention: ServiceAddressRetentionTable
  readonly #changed = new Set<Ip>()
  readonly #usesBySource = new Map<string, AddressesInUse>()
  readonly #sourcesByAddress = new Map<Ip, Set<string>>()
  readonly #probes = new Map<Ip, AddressConflictProbeResult>()

  constructor(retentionMs: number) {
    this.retention = new ServiceAddressRetentionTable(retentionMs, (address) => this.#changed.add(address))
  }

  /**
   * Records addresses that are in use although no pool assigned them, replacing the earlier ones from `source`. `source` is a
   * Service's `namespace/name`, or `configuration` for addresses such as those of nodes and BGP peers.
   */
  setKnownUses(source: string, uses: AddressesInUse | undefined): void {
    const previous = this.#usesBySource.get(source)
    if (isDeepStrictEqual(previous, uses)) return
    for (const address of previous?.keys() ?? []) {
      const sources = this.#sourcesByAddress.get(address)
      sources?.delete(source)
      if (sources?.size === 0) this.#sourcesByAddress.delete(address)
      this.#changed.add(address)
    }
    if (uses === undefined) return void this.#usesBySource.delete(source)
    this.#usesBySource.set(source, uses)
    for (const address of uses.keys()) {
      this.#sourcesByAddress.set(address, (this.#sourcesByAddress.get(address) ?? new Set<string>()).add(source))
      this.#changed.add(address)
    }
  }

  /** For each Service that is not in `services`, forgets which IP addresses the Service uses or makes unusable. */
  pruneKnownUses(services: ReadonlySet<ServiceKey>): void {
    for (const source of this.#usesBySource.keys())
      if (source !== "configuration" && !services.has(source)) this.setKnownUses(source, undefined)
  }

  setProbeStatus(address: Ip, status: AddressConflictProbeResult | undefined): void {
    setOrDelete(this.#probes, address, status)
    this.#changed.add(address)
  }

  getHints(service: ServiceFacts): AddressRetentionAndConflictInputs {
    const retained = this.retention.records.get(service.key)?.addresses
    const knownUses = new Map<Ip, string>()
    const named = [...getValidRequestedAddresses(service), ...parseCurrentAddresses(service)]
    for (const address of [...(retained ?? []), ...named]) {
      setOrDelete(knownUses, address, this.#findKnownUse(address, service.key))
    }
    return omitUndefined({ retained, knownUses: knownUses.size > 0 ? knownUses : undefined })
  }

  /** Returns true if the Service has no address and requests none, and its previous address is not in any pool. */
  isRetainedPoolMissing(service: ServiceFacts, pools: Pools): boolean {
    const [address] = this.retention.records.get(service.key)?.addresses ?? []
    if (address === undefined || service.ingress.length > 0) return false
    return (
      findPoolContainingAddresses(pools, [address]) === undefined && getValidRequestedAddresses(service).length === 0
    )
  }

  /** Makes the next `takeChanges` return all reservations. This is needed when the pools' allocators are recreated. */
  markAllChanged(): void {
    for (const map of [this.retention.byAddress, this.#sourcesByAddress, this.#probes])
      for (const address of map.keys()) this.#changed.add(address)
  }

  /** Returns the address reservations that changed since the last call, grouped by pool name, and clears the list of changes. */
  takeChanges(pools: Pools): ReadonlyMap<string, ReservationsByAddress> {
    const byPool = new Map<string, Map<Ip, AddressReservation>>()
    for (const address of this.#changed) {
      const name = findPoolContainingAddresses(pools, [address])?.name
      if (name === undefined) continue
      const reservation: AddressReservation = omitUndefined({
        retention: this.retention.byAddress.get(address)?.[0],
        knownUse: this.#findKnownUse(address),
        probe: this.#probes.get(address),
      })
      byPool.set(name, (byPool.get(name) ?? new Map<Ip, AddressReservation>()).set(address, reservation))
    }
    this.#changed.clear()
    return byPool
  }

  #findKnownUse(address: Ip, exceptSource?: string): string | undefined {
    for (const source of this.#sourcesByAddress.get(address) ?? [])
      if (source !== exceptSource) return this.#usesBySource.get(source)?.get(address)
    return undefined
  }
}
