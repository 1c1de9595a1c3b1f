import { isDeepStrictEqual } from "node:util"
import { setOrDelete } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { ValidatedAddressPool } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { AddressConflictProbeResult, AddressReservation, ReservationsByAddress } from "./address-candidate.ts"
import type { AddressesInUse } from "./addresses-in-use.ts"
import { findPoolContainingAddresses } from "./pool-index.ts"
import { parseServiceStatusAddresses, getValidRequestedAddresses } from "./request.ts"
import { ServiceAddressRetentionTable } from "./retention-table.ts"

type Pools = ReadonlyMap<string, ValidatedAddressPool>

/** What an allocation decision needs to know about a Service's former addresses and about address conflicts. */
export interface AddressAllocationHints {
  /** The addresses that were last assigned to a Service with this namespace and name, in order of preference. */
  readonly retained?: readonly Ip[]
  /** Those of the Service's previous, current and requested addresses that are also used elsewhere, such as by a node. */
  readonly knownUses?: AddressesInUse
  /**
   * Whether a new address must be probed for conflicts by ARP or NDP. `required`: it must, if the pool enables probes.
   * `timed-out`: it need not, because no speaker responded in time. Absent in a simulated allocation.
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

  /** Forgets the addresses that `setKnownUses` recorded for Services that are not in `services`. */
  pruneKnownUses(services: ReadonlySet<ServiceKey>): void {
    for (const source of this.#usesBySource.keys())
      if (source !== "configuration" && !services.has(source)) this.setKnownUses(source, undefined)
  }

  setProbeStatus(address: Ip, status: AddressConflictProbeResult | undefined): void {
    setOrDelete(this.#probes, address, status)
    this.#changed.add(address)
  }

  getHints(service: ServiceFacts): AddressAllocationHints {
    const retained = this.retention.records.get(service.key)?.addresses
    const knownUses = new Map<Ip, string>()
    const named = [...getValidRequestedAddresses(service), ...parseServiceStatusAddresses(service)]
    for (const address of [...(retained ?? []), ...named]) {
      setOrDelete(knownUses, address, this.#findKnownUse(address, service.key))
    }
    return omitUndefined({ retained, knownUses: knownUses.size > 0 ? knownUses : undefined })
  }

  /** Returns true if no pool contains the Service's previous address. Returns false if the Service has or requests an address. */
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
