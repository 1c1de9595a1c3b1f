import { isDeepStrictEqual } from "node:util"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { KnownUses } from "./known-uses.ts"
import { findPool } from "./pool-index.ts"
import { currentAddresses, validRequestedAddresses } from "./request.ts"
import { type Retention, RetentionTable } from "./retention-table.ts"

type Pools = ReadonlyMap<string, Pool>

/** The result of probing an address on the network. */
export type ProbeStatus = { readonly kind: "free" } | { readonly kind: "conflict"; readonly mac: string }

/** The facts about an address that a pool must consider before it assigns the address. Empty if there are none. */
export interface Reservation {
  readonly retention?: Retention
  /** Completes the sentence "192.0.2.1 is …". */
  readonly knownUse?: string
  readonly probe?: ProbeStatus
}

export type PoolReservations = ReadonlyMap<Ip, Reservation>

/** The inputs of an allocation decision besides the Service and the pools. */
export interface AllocationHints {
  /** Addresses that a Service of this namespace and name had, in order of preference. */
  readonly retained?: readonly Ip[]
  /** Known uses of the retained, requested and current addresses. */
  readonly knownUses?: KnownUses
  /** `required`: wait for a probe where the pool asks for one. `timed-out`: no speaker responded. Absent in a simulation. */
  readonly probing?: "required" | "timed-out"
}

/** Collects retention, known uses and probe results by address, independently of the pools. */
export class Reservations {
  readonly retention: RetentionTable
  readonly #changed = new Set<Ip>()
  readonly #usesBySource = new Map<string, KnownUses>()
  readonly #sourcesByAddress = new Map<Ip, Set<string>>()
  readonly #probes = new Map<Ip, ProbeStatus>()

  constructor(retentionMs: number) {
    this.retention = new RetentionTable(retentionMs, (address) => this.#changed.add(address))
  }

  /** Replaces the known uses from one source: a Service's key, or `configuration`. */
  setKnownUses(source: string, uses: KnownUses | undefined): void {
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
    if (status === undefined) this.#probes.delete(address)
    else this.#probes.set(address, status)
    this.#changed.add(address)
  }

  hintsFor(service: ServiceFacts): AllocationHints {
    const retained = this.retention.records.get(service.key)?.addresses
    const knownUses = new Map<Ip, string>()
    for (const address of [...(retained ?? []), ...validRequestedAddresses(service), ...currentAddresses(service)]) {
      const use = this.#knownUseOf(address, service.key)
      if (use !== undefined) knownUses.set(address, use)
    }
    return omitUndefined({ retained, knownUses: knownUses.size > 0 ? knownUses : undefined })
  }

  /** Returns true if the Service has no address, and no pool contains the address that it would get back. */
  isRetainedPoolMissing(service: ServiceFacts, pools: Pools): boolean {
    const [address] = this.retention.records.get(service.key)?.addresses ?? []
    if (address === undefined || service.ingress.length > 0) return false
    return findPool(pools, [address]) === undefined && validRequestedAddresses(service).length === 0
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
        knownUse: this.#knownUseOf(address),
        probe: this.#probes.get(address),
      })
      byPool.set(name, (byPool.get(name) ?? new Map<Ip, Reservation>()).set(address, reservation))
    }
    this.#changed.clear()
    return byPool
  }

  #knownUseOf(address: Ip, exceptSource?: string): string | undefined {
    for (const source of this.#sourcesByAddress.get(address) ?? [])
      if (source !== exceptSource) return this.#usesBySource.get(source)?.get(address)
    return undefined
  }
}

/** An unassigned address that a pool could assign, with the reasons to avoid it. */
export interface AddressCandidate extends Reservation {
  readonly address: Ip
}

/**
 * Orders candidates for the Service `key`, best first: addresses without a known use before those with one; among each,
 * its own retained address, then free ones, then those retained for other Services, oldest first.
 */
export function compareCandidates(key: ServiceKey, a: Reservation, b: Reservation): number {
  const rank = ({ retention }: Reservation) => (retention?.service === key ? -2 : (retention?.releasedAtMs ?? -1))
  return Number(a.knownUse !== undefined) - Number(b.knownUse !== undefined) || rank(a) - rank(b)
}
