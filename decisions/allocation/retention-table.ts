import { isDeepStrictEqual } from "node:util"
import { setOrDelete } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { listAdditional } from "../../config/additional-ips.ts"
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
import { type ClaimKind, claimMs, type OwnClaim } from "./claim.ts"
import { isForOthers } from "./compatibility.ts"
import { findPool } from "./pool-index.ts"
import { isVolatile } from "./renumber.ts"
import { getRequestedIps, getSharingConstraints, parseCurrentAddresses } from "./request.ts"
import { TenureLog } from "./tenure-log.ts"

const countHeld = (record: AddressRecord | undefined): number =>
  record?.releasedAtMs === undefined ? (record?.addresses.length ?? 0) : 0

/** A stored record without a time is of a Service that was alive when the record was saved. */
const asReleased = (record: AddressRecord, nowMs: number, isRestore: boolean): AddressRecord =>
  record.releasedAtMs === undefined
    ? { ...record, releasedAtMs: nowMs, ...(isRestore && { isAwaited: true }) }
    : { ...record, releasedAtMs: Math.min(record.releasedAtMs, nowMs) }

/**
 * Remembers the addresses most recently assigned to each Service, by namespace and name, and so knows the awaited, displaced and
 * retained ones (`claim.ts`). Times are Unix milliseconds.
 */
export class RetentionTable {
  readonly retentionMs: number
  /** Incremented whenever a Service's entry in this table changes. */
  revision = 0
  /** How many entries were dropped from this table to fit the size limit of the ConfigMap that stores the table. */
  evictions = 0
  /** When `expire` is due. */
  nextExpiryMs = Number.POSITIVE_INFINITY
  /** Set when a binding claim has begun or ended in a way that may help a waiting Service. The caller clears it. */
  hasNews = false
  readonly history = new TenureLog()
  readonly #records = new Map<ServiceKey, AddressRecord>()
  readonly #byAddress = new Map<Ip, readonly AddressRetention[]>()
  /** What each displaced Service had, and since when it has not. */
  readonly #displaced = new Map<ServiceKey, AddressRecord>()
  /** The Services of `#records` that have been awaited for less than `claimMs`. */
  readonly #awaited = new Set<ServiceKey>()
  /** For each namespace with records: how many addresses its Services hold, and the most that they have held at once. */
  readonly #usage = new Map<string, { held: number; peak: number }>()
  readonly #onChange: (address: Ip) => void

  /** Creates an empty table that remembers each Service's last addresses, so that the Service can get them back. */
  constructor(
    /** How long a released address is retained for its former Service. 0 turns all records off. */
    retentionMs: number,
    /** Called whenever the claims on an address may have changed. */
    onChange: (address: Ip) => void,
  ) {
    this.retentionMs = retentionMs
    this.#onChange = onChange
  }

  get records(): AddressRecords {
    return this.#records
  }

  get displaced(): AddressRecords {
    return this.#displaced
  }

  /** Maps each released address to the claims on it. */
  get byAddress(): ReadonlyMap<Ip, readonly AddressRetention[]> {
    return this.#byAddress
  }

  /** Returns a Service's claims, strongest first. What it holds now counts as retained, in case it has to choose again. */
  listClaims(key: ServiceKey): readonly OwnClaim[] {
    const { addresses, releasedAtMs = 0 } = this.#records.get(key) ?? {}
    if (addresses && this.#awaited.has(key))
      return [{ kind: "awaited", addresses, waitsUntilMs: releasedAtMs + this.#bindingMs }]
    const displaced = this.#displaced.get(key)
    return [
      ...(displaced ? [{ kind: "displaced", addresses: displaced.addresses } as const] : []),
      ...(addresses ? [{ kind: "retained", addresses } as const] : []),
    ]
  }

  /** Records the addresses that a Service holds now, in place of those in its status. An empty list releases those. */
  update(service: ParsedService, addresses: readonly Ip[], pools: ReadonlyMap<string, Pool>, nowMs: number): void {
    const { key } = service
    const record = this.#records.get(key)
    const had =
      record !== undefined && record.releasedAtMs === undefined ? record.addresses : parseCurrentAddresses(service)
    this.#updateDisplaced(service, had, addresses, pools, nowMs)
    if (this.retentionMs > 0) this.history.update(key, had, addresses, nowMs)
    if (addresses.length === 0) {
      const last = record ?? (had.length > 0 ? { addresses: had } : undefined)
      return this.#set(key, last && { releasedAtMs: nowMs, ...last }, nowMs)
    }
    if (getSharingConstraints(service).sharing === "")
      for (const address of addresses)
        if (!record?.addresses.includes(address)) this.#forget(address, service.namespace, nowMs)
    this.#set(key, { addresses }, nowMs)
  }

  #updateDisplaced(
    service: ParsedService,
    had: readonly Ip[],
    has: readonly Ip[],
    pools: ReadonlyMap<string, Pool>,
    nowMs: number,
  ): void {
    const { key } = service
    const isSettled = has.length > 0 && (getRequestedIps(service).length > 0 || has.some((ip) => isVolatile(ip, pools)))
    const displaced = this.#displaced.get(key)
    const isOver =
      displaced &&
      (displaced.addresses.every((ip) => has.includes(ip)) || isForOthers(displaced.addresses, service, pools))
    const isLost = (ip: Ip) => !has.includes(ip) && !findPool(pools, [ip])
    // A Service that is displaced again still wants its first address back.
    const first = displaced ?? (had.some(isLost) ? { addresses: had, releasedAtMs: nowMs } : undefined)
    const next = isSettled || isOver ? undefined : first

    // An additional address is missed even if the main ones are settled, and if a restore has yet to create its pool.
    const before = [...had, ...(this.#records.get(key)?.addresses ?? [])]
    const missed = listAdditional(service).filter((ip) =>
      displaced?.addresses.includes(ip) ? !has.includes(ip) && !isOver : before.includes(ip) && isLost(ip),
    )
    const { releasedAtMs = nowMs } = displaced ?? {}
    const rest = has.length > 0 && missed.length > 0 ? { addresses: [...has, ...missed], releasedAtMs } : undefined
    this.#setDisplaced(key, service.type === "LoadBalancer" ? (next ?? rest) : undefined)
  }

  /** Forgets the record of a Service whose address was never announced. */
  drop(key: ServiceKey, nowMs: number): void {
    this.#set(key, undefined, nowMs)
  }

  /** Records that a Service is gone. Its addresses are retained for a limited time, which repeated calls do not extend. */
  release(key: ServiceKey, nowMs: number): void {
    const record = this.#records.get(key)
    this.#setDisplaced(key, undefined)
    this.history.update(key, [], [], nowMs)
    if (record !== undefined) this.#set(key, { releasedAtMs: nowMs, ...record }, nowMs)
  }

  /**
   * Imports changes from the ConfigMap that stores each Service's last addresses. `base` is its old content, and `stored` its new
   * content. A Service that was alive when its record was saved is awaited if `isRestore`, and otherwise counts as deleted.
   */
  merge(base: AddressRecords, stored: AddressRecords, nowMs: number, isRestore = true): void {
    for (const key of new Set([...base.keys(), ...stored.keys()])) {
      const current = this.#records.get(key)
      const record = stored.get(key)
      const isHeld = current !== undefined && current.releasedAtMs === undefined
      // Import only the ConfigMap entries that differ from the ConfigMap's previous version.
      // Never overwrite the record of a Service that holds addresses now.
      if (isHeld || isDeepStrictEqual(base.get(key), record)) continue
      // Copy the Service's record from the ConfigMap into this table, and mark its addresses as released.
      // The Service may no longer exist, and a record expires only after its addresses are released.
      this.#set(key, record && asReleased(record, nowMs, isRestore), nowMs)
      this.hasNews = true
    }
  }

  /** Like `merge`, for the records of displaced Services. */
  mergeDisplaced(base: AddressRecords, stored: AddressRecords, nowMs: number): void {
    for (const key of new Set([...base.keys(), ...stored.keys()])) {
      const record = stored.get(key)
      if (!isDeepStrictEqual(base.get(key), record)) this.#setDisplaced(key, record && asReleased(record, nowMs, false))
    }
    this.expire(nowMs)
  }

  /** Ends the binding claims whose time is over. */
  expire(nowMs: number): void {
    this.nextExpiryMs = Number.POSITIVE_INFINITY
    for (const [key, record] of this.#displaced) if (!this.#binds(record, nowMs)) this.#setDisplaced(key, undefined)
    for (const key of this.#awaited) {
      const record = this.#records.get(key)
      if (record && this.#binds(record, nowMs)) continue
      this.#awaited.delete(key)
      this.#indexRecord(key, record, record)
      this.hasNews = true
    }
  }

  get #bindingMs(): number {
    return Math.min(claimMs, this.retentionMs)
  }

  /** Returns true if the record is young enough to bind, and then makes sure that its end is noticed. */
  #binds({ releasedAtMs = 0 }: AddressRecord, nowMs: number): boolean {
    const endMs = releasedAtMs + this.#bindingMs
    if (endMs > nowMs) this.nextExpiryMs = Math.min(this.nextExpiryMs, endMs)
    return endMs > nowMs
  }

  /**
   * Deletes expired records. If the rest exceed the size limit of their ConfigMap, the namespace with the most released records
   * loses its oldest ones.
   */
  prune(nowMs: number): void {
    this.history.prune(nowMs)
    const getAgeMs = ({ releasedAtMs }: AddressRecord) => (releasedAtMs === undefined ? -1 : nowMs - releasedAtMs)
    const namespaces = new Set(this.#records.keys().map(getNamespace))
    for (const namespace of this.#usage.keys()) if (!namespaces.has(namespace)) this.#usage.delete(namespace)
    let bytes = 0
    for (const [key, record] of this.#records)
      if (getAgeMs(record) >= this.retentionMs) this.#set(key, undefined, nowMs)
      else bytes += formatAddressRecord(key, record).length
    if (bytes <= maxRecordBytes) return

    const counts = new Map<string, number>()
    const ranked = [...this.#records]
      .sort(([, a], [, b]) => getAgeMs(a) - getAgeMs(b))
      .map(([key, record]) => {
        const place = record.releasedAtMs === undefined ? 0 : (counts.get(getNamespace(key)) ?? 0) + 1
        counts.set(getNamespace(key), place)
        return { key, record, place }
      })
    bytes = 0
    for (const { key, record } of ranked.sort((a, b) => a.place - b.place)) {
      bytes += formatAddressRecord(key, record).length
      if (bytes <= maxRecordBytes) continue
      this.evictions++
      this.#set(key, undefined, nowMs)
    }
  }

  /** Cancels the records of an address in one namespace. Those of other namespaces stay, or any tenant could erase them. */
  #forget(address: Ip, namespace: string, nowMs: number): void {
    for (const { kind, service, releasedAtMs, isAwaited } of this.#byAddress.get(address) ?? []) {
      if (kind !== "retained" || getNamespace(service) !== namespace) continue
      const addresses = this.#records.get(service)?.addresses.filter((ip) => ip !== address) ?? []
      const rest =
        addresses.length === 0 ? undefined : omitUndefined<AddressRecord>({ addresses, releasedAtMs, isAwaited })
      this.#set(service, rest, nowMs)
    }
  }

  #set(key: ServiceKey, record: AddressRecord | undefined, nowMs: number): void {
    const previous = this.#records.get(key)
    if (this.retentionMs === 0 || isDeepStrictEqual(previous, record)) return
    this.revision++
    setOrDelete(this.#records, key, record)
    const usage = this.#usage.get(getNamespace(key)) ?? { held: 0, peak: 0 }
    usage.held += countHeld(record) - countHeld(previous)
    usage.peak = Math.max(usage.peak, usage.held)
    this.#usage.set(getNamespace(key), usage)

    if (this.#awaited.delete(key)) this.hasNews = true
    if (record?.isAwaited && this.#binds(record, nowMs)) this.#awaited.add(key)
    this.#indexRecord(key, previous, record, countHeld(previous) > 0 ? usage.peak : undefined)
  }

  #indexRecord(
    key: ServiceKey,
    before: AddressRecord | undefined,
    after: AddressRecord | undefined,
    peak?: number,
  ): void {
    this.#index(key, before, after, this.#awaited.has(key) ? "awaited" : "retained", peak)
  }

  #setDisplaced(key: ServiceKey, record: AddressRecord | undefined): void {
    const previous = this.#displaced.get(key)
    if (this.retentionMs === 0 || isDeepStrictEqual(previous, record)) return
    this.revision++
    setOrDelete(this.#displaced, key, record)
    if (record === undefined) this.hasNews = true
    else this.#binds(record, 0)
    this.#index(key, previous, record, "displaced")
  }

  /** Replaces the claims of the record `before` with those of `after`. A record of addresses that are held has none. */
  #index(
    service: ServiceKey,
    before: AddressRecord | undefined,
    after: AddressRecord | undefined,
    kind: ClaimKind,
    peak?: number,
  ): void {
    const replace = (address: Ip, claim?: AddressRetention) => {
      const claims = (this.#byAddress.get(address) ?? []).filter(
        (other) => other.service !== service || (other.kind === "displaced") !== (kind === "displaced"),
      )
      if (claim !== undefined) claims.push(claim)
      setOrDelete(this.#byAddress, address, claims.length > 0 ? claims : undefined)
      this.#onChange(address)
    }
    if (before?.releasedAtMs !== undefined) for (const address of before.addresses) replace(address)
    if (after?.releasedAtMs === undefined) return
    const { addresses, releasedAtMs, isAwaited } = after
    const claim = omitUndefined<AddressRetention>({ kind, service, releasedAtMs, isAwaited, peak })
    for (const address of addresses) replace(address, claim)
  }
}
