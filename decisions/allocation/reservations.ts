import { isDeepStrictEqual } from "node:util"
import { setOrDelete } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { ProbeStatus, Reservation, PoolReservations } from "./address-candidate.ts"
import type { AddressesInUse } from "./addresses-in-use.ts"
import { findPool } from "./pool-index.ts"
import { parseCurrentAddresses, getValidRequestedAddresses } from "./request.ts"
import { RetentionTable } from "./retention-table.ts"

type Pools = ReadonlyMap<string, Pool>

/** The inputs of an allocation decision besides the Service and the pools. */
export interface AllocationHints {
  /** Addresses that a Service of this namespace and name had, in order of preference. */
  readonly retained?: readonly Ip[]
  /** Known uses of the retained, requested and current addresses. */
  readonly knownUses?: AddressesInUse
  /**
   * Whether new addresses wait for a conflict probe. With `required` they do, if the pool asks for probes. `timed-out`
   * means that no speaker responded. Absent in a simulation.
   */
  readonly probing?: "required" | "timed-out"
}

/** Collects retention, known uses and probe results by address, independently of the pools. */
export class Reservations {
  readonly retention: RetentionTable
  readonly #changed = new Set<Ip>()
  readonly #usesBySource = new Map<string, AddressesInUse>()
  readonly #sourcesByAddress = new Map<Ip, Set<string>>()
  readonly #probes = new Map<Ip, ProbeStatus>()

  constructor(retentionMs: number) {
    this.retention = new RetentionTable(retentionMs, (address) => this.#changed.add(address))
  }

  /** Replaces the known uses from one source: a Service's key, or `configuration`. */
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

  /** Drops the known uses of all Services except these. */
  pruneKnownUses(services: ReadonlySet<ServiceKey>): void {
    for (const source of this.#usesBySource.keys())
      if (source !== "configuration" && !services.has(source)) this.setKnownUses(source, undefined)
  }

  setProbeStatus(address: Ip, status: ProbeStatus | undefined): void {
    setOrDelete(this.#probes, address, status)
    this.#changed.add(address)
  }

  getHints(service: ServiceFacts): AllocationHints {
    const retained = this.retention.records.get(service.key)?.addresses
    const knownUses = new Map<Ip, string>()
    const named = [...getValidRequestedAddresses(service), ...parseCurrentAddresses(service)]
    for (const address of [...(retained ?? []), ...named]) {
      setOrDelete(knownUses, address, this.#findKnownUse(address, service.key))
    }
    return omitUndefined({ retained, knownUses: knownUses.size > 0 ? knownUses : undefined })
  }

  /** Returns true if the Service has no address, and no pool contains the address that it would get back. */
  isRetainedPoolMissing(service: ServiceFacts, pools: Pools): boolean {
    const [address] = this.retention.records.get(service.key)?.addresses ?? []
    if (address === undefined || service.ingress.length > 0) return false
    return findPool(pools, [address]) === undefined && getValidRequestedAddresses(service).length === 0
  }

  /** Makes the next `takeChanges` return every reservation, for pools that start empty. */
  markAllChanged(): void {
    for (const map of [this.retention.byAddress, this.#sourcesByAddress, this.#probes])
      for (const address of map.keys()) this.#changed.add(address)
  }

  /** Returns the reservations that changed since the last call, by pool name. */
  takeChanges(pools: Pools): ReadonlyMap<string, PoolReservations> {
    const byPool = new Map<string, Map<Ip, Reservation>>()
    for (const address of this.#changed) {
      const name = findPool(pools, [address])?.name
      if (name === undefined) continue
      const reservation: Reservation = omitUndefined({
        retention: this.retention.byAddress.get(address)?.[0],
        knownUse: this.#findKnownUse(address),
        probe: this.#probes.get(address),
      })
      byPool.set(name, (byPool.get(name) ?? new Map<Ip, Reservation>()).set(address, reservation))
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
