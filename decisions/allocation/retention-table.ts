import { isDeepStrictEqual } from "node:util"
import { setOrDelete } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import {
  type AddressRecord,
  type AddressRecords,
  formatAddressRecord,
  maxRecordBytes,
} from "../../config/address-records.ts"
import { getNamespace, type ParsedService, type ServiceKey } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { AddressRetention } from "./address-candidate.ts"
import { pickFirstPerFamily } from "./families.ts"
import { findPool } from "./pool-index.ts"
import { getSharingConstraints } from "./request.ts"

/**
 * How long to remember a Service's old address after its pool is deleted and the Service moves to another pool.
 * If all pools are deleted one by one and then recreated, each Service should get its original address back.
 */
const replacementGraceMs = 60_000

const countHeld = (record: AddressRecord | undefined): number =>
  record?.releasedAtMs === undefined ? (record?.addresses.length ?? 0) : 0

/** A stored record without a time is of a Service that was alive when the record was saved. */
const asReleased = (record: AddressRecord, nowMs: number): AddressRecord =>
  record.releasedAtMs === undefined
    ? { ...record, releasedAtMs: nowMs, isAwaited: true }
    : { ...record, releasedAtMs: Math.min(record.releasedAtMs, nowMs) }

/** Remembers the addresses most recently assigned to each Service, by namespace and name. Times are Unix milliseconds. */
export class RetentionTable {
  readonly retentionMs: number
  /** Incremented whenever a Service's entry in this table changes. */
  revision = 0
  /** How many entries were dropped from this table to fit the size limit of the ConfigMap that stores the table. */
  evictions = 0
  readonly #records = new Map<ServiceKey, AddressRecord>()
  readonly #byAddress = new Map<Ip, readonly AddressRetention[]>()
  readonly #replacements = new Map<ServiceKey, { readonly addresses: readonly Ip[]; readonly sinceMs: number }>()
  /** For each namespace with records: how many addresses its Services hold, and the most that they have held at once. */
  readonly #usage = new Map<string, { held: number; peak: number }>()
  readonly #onChange: (address: Ip) => void

  /** Creates an empty table that remembers each Service's last addresses, so that the Service can get them back. */
  constructor(
    /** How long a released address stays reserved for its former Service. 0 turns reservations off. */
    retentionMs: number,
    /** Called whenever the reservation of an address may have changed. */
    onChange: (address: Ip) => void,
  ) {
    this.retentionMs = retentionMs
    this.#onChange = onChange
  }

  get records(): AddressRecords {
    return this.#records
  }

  /** Maps each released address to the Services for which it is retained. */
  get byAddress(): ReadonlyMap<Ip, readonly AddressRetention[]> {
    return this.#byAddress
  }

  /** Records the addresses that a Service holds now. An empty list releases those that it had. */
  update(service: ParsedService, addresses: readonly Ip[], pools: ReadonlyMap<string, Pool>, nowMs: number): void {
    const { key } = service
    if (addresses.length === 0) return this.release(key, nowMs)
    const previous = this.#records.get(key)?.addresses ?? []
    if (getSharingConstraints(service).sharing === "")
      for (const address of addresses) if (!previous.includes(address)) this.#forget(address, service.namespace)
    const orphaned = pickFirstPerFamily(previous.filter((ip) => !addresses.includes(ip) && !findPool(pools, [ip])))
    // Track when the Service moved to another pool because its original pool was deleted.
    // For a limited time after the move, the Service can get its original address back if it loses the new one.
    // If the Service has no former address from a deleted pool, clear the time.
    if (orphaned.length === 0) this.#replacements.delete(key)
    else this.#replacements.set(key, { addresses, sinceMs: this.#replacements.get(key)?.sinceMs ?? nowMs })
    // If the Service lost addresses because their pool was deleted, remember them as its first choice.
    // The pool may soon be recreated.
    this.#set(key, { addresses: [...orphaned, ...addresses] })
  }

  /**
   * Records that a Service has released its addresses. They stay reserved for that Service for a limited time. Repeated
   * calls do not extend the time.
   */
  release(key: ServiceKey, nowMs: number): void {
    const record = this.#records.get(key)
    this.#replacements.delete(key)
    if (record !== undefined) this.#set(key, { releasedAtMs: nowMs, ...record })
  }

  /**
   * Imports changes from the ConfigMap that stores each Service's last addresses.
   * `base` is its old content, and `stored` its new content.
   */
  merge(base: AddressRecords, stored: AddressRecords, nowMs: number): void {
    for (const key of new Set([...base.keys(), ...stored.keys()])) {
      const current = this.#records.get(key)
      const record = stored.get(key)
      const isHeld = current !== undefined && current.releasedAtMs === undefined
      // Import only the ConfigMap entries that differ from the ConfigMap's previous version.
      // Never overwrite the record of a Service that holds addresses now.
      if (isHeld || isDeepStrictEqual(base.get(key), record)) continue
      // Copy the Service's record from the ConfigMap into this table, and mark its addresses as released.
      // The Service may no longer exist, and a record expires only after its addresses are released.
      this.#set(key, record && asReleased(record, nowMs))
    }
  }

  /**
   * Deletes expired records. If the rest exceed the size limit of their ConfigMap, the namespace with the most released records
   * loses its oldest ones.
   */
  prune(nowMs: number): void {
    for (const [key, { addresses, sinceMs }] of this.#replacements) {
      if (nowMs - sinceMs < replacementGraceMs) continue
      this.#replacements.delete(key)
      this.#set(key, { addresses })
    }
    const getAgeMs = ({ releasedAtMs }: AddressRecord) => (releasedAtMs === undefined ? -1 : nowMs - releasedAtMs)
    const counts = new Map<string, number>()
    const ranked = [...this.#records]
      .sort(([, a], [, b]) => getAgeMs(a) - getAgeMs(b))
      .map(([key, record]) => {
        const place = record.releasedAtMs === undefined ? 0 : (counts.get(getNamespace(key)) ?? 0) + 1
        counts.set(getNamespace(key), place)
        return { key, record, place }
      })
    for (const namespace of this.#usage.keys()) if (!counts.has(namespace)) this.#usage.delete(namespace)
    let bytes = 0
    for (const { key, record } of ranked.sort((a, b) => a.place - b.place)) {
      const isExpired = getAgeMs(record) >= this.retentionMs
      if (!isExpired) bytes += formatAddressRecord(key, record).length
      if (!isExpired && bytes <= maxRecordBytes) continue
      if (!isExpired) this.evictions++
      this.#set(key, undefined)
    }
  }

  /** Cancels the records of an address in one namespace. Those of other namespaces stay, or any tenant could erase them. */
  #forget(address: Ip, namespace: string): void {
    for (const { service, releasedAtMs, isAwaited } of this.#byAddress.get(address) ?? []) {
      if (getNamespace(service) !== namespace) continue
      const addresses = this.#records.get(service)?.addresses.filter((ip) => ip !== address) ?? []
      this.#set(service, addresses.length === 0 ? undefined : omitUndefined({ addresses, releasedAtMs, isAwaited }))
    }
  }

  #set(key: ServiceKey, record: AddressRecord | undefined): void {
    const previous = this.#records.get(key)
    if (this.retentionMs === 0 || isDeepStrictEqual(previous, record)) return
    this.revision++
    setOrDelete(this.#records, key, record)
    const usage = this.#usage.get(getNamespace(key)) ?? { held: 0, peak: 0 }
    usage.held += countHeld(record) - countHeld(previous)
    usage.peak = Math.max(usage.peak, usage.held)
    this.#usage.set(getNamespace(key), usage)
    if (previous?.releasedAtMs !== undefined) for (const address of previous.addresses) this.#index(address, key)
    if (record?.releasedAtMs === undefined) return
    const peak = countHeld(previous) > 0 ? usage.peak : undefined
    const { releasedAtMs, isAwaited } = record
    const retention = omitUndefined<AddressRetention>({ service: key, releasedAtMs, isAwaited, peak })
    for (const address of record.addresses) this.#index(address, key, retention)
  }

  #index(address: Ip, service: ServiceKey, retention?: AddressRetention): void {
    const retentions = (this.#byAddress.get(address) ?? []).filter((other) => other.service !== service)
    if (retention !== undefined) retentions.push(retention)
    if (retentions.length === 0) this.#byAddress.delete(address)
    else this.#byAddress.set(address, retentions)
    this.#onChange(address)
  }
}
