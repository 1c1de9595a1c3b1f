import { isDeepStrictEqual } from "node:util"
import { setOrDelete } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { maxRecordBytes } from "../../config/address-records.ts"
import { countClaimBytes, type StoredClaim, type StoredClaims } from "../../config/stored-claims.ts"
import { getNamespace, type ParsedService, type ServiceKey } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { AddressRetention } from "./address-candidate.ts"
import { claimMs, isBinding, type OwnClaim } from "./claim.ts"
import { describeMove, displace, isOver, listRetained } from "./move.ts"
import { digestRequest, getSharingConstraints, parseCurrentAddresses } from "./request.ts"
import { ageClaim, getStrength, hasDeadline } from "./strength.ts"
import { TenureLog } from "./tenure-log.ts"

/** Beyond this number, a Service's oldest retained claims end. */
const maxClaims = 8

const narrow = (claim: StoredClaim, keep: (address: Ip) => boolean): StoredClaim => ({
  ...claim,
  addresses: claim.addresses.filter(keep),
})

const countBytes = (key: ServiceKey, claims: readonly StoredClaim[]): number =>
  claims.reduce((sum, claim, index) => sum + countClaimBytes(key, claim, index), 0)

/**
 * The addresses that each Service has and has had, by namespace and name. A Service's claims are newest first, and each of its
 * addresses is in only one. Times are Unix milliseconds.
 */
export class RetentionTable {
  /** How long a released address is retained for its former Service. 0 turns all records off. */
  readonly retentionMs: number
  /** Incremented whenever a Service's claims change. */
  revision = 0
  /** How many claims were dropped to fit the size limit of their ConfigMap. */
  evictions = 0
  /** When `expire` is due. */
  nextExpiryMs = Number.POSITIVE_INFINITY
  readonly history = new TenureLog()
  readonly #claims = new Map<ServiceKey, readonly StoredClaim[]>()
  /** The room that all claims take in their ConfigMap. */
  #bytes = 0
  readonly #byAddress = new Map<Ip, readonly AddressRetention[]>()
  /** The Services that have a claim with a deadline. */
  readonly #timed = new Set<ServiceKey>()
  /** The LoadBalancer Services that exist. They and the pools decide how strong a claim is. */
  readonly #services = new Map<ServiceKey, ParsedService>()
  #pools: ReadonlyMap<string, Pool> = new Map()
  /** For each namespace with records: how many addresses its Services hold, and the most that they have held at once. */
  readonly #usage = new Map<string, { held: number; peak: number }>()
  readonly #onChange: (address: Ip, isNews: boolean) => void

  /** `onChange` is called when the claims on an address change. `isNews` is true if that may help a waiting Service. */
  constructor(retentionMs: number, onChange: (address: Ip, isNews: boolean) => void) {
    this.retentionMs = retentionMs
    this.#onChange = onChange
  }

  get claims(): StoredClaims {
    return this.#claims
  }

  /** The claims that count against other Services. */
  get byAddress(): ReadonlyMap<Ip, readonly AddressRetention[]> {
    return this.#byAddress
  }

  get pools(): ReadonlyMap<string, Pool> {
    return this.#pools
  }

  setPools(pools: ReadonlyMap<string, Pool>): void {
    this.#pools = pools
    for (const key of this.#timed) this.#index(key, [])
  }

  /** Call it for each version of a Service, and with undefined when it is gone. */
  observe(key: ServiceKey, service: ParsedService | undefined): void {
    setOrDelete(this.#services, key, service?.type === "LoadBalancer" ? service : undefined)
    if (this.#timed.has(key)) this.#index(key, [])
  }

  listHeld(key: ServiceKey): readonly Ip[] {
    return this.#claims.get(key)?.find(({ cause }) => cause === "held")?.addresses ?? []
  }

  /** Returns true if the Service would rather have an address that it had than a free one, or than what it has. */
  isReturning(key: ServiceKey): boolean {
    return this.#timed.has(key) || (this.#claims.has(key) && this.listHeld(key).length === 0)
  }

  /** What the Service holds now counts as retained, in case it has to choose again. */
  listClaims(service: ParsedService): readonly OwnClaim[] {
    return (this.#claims.get(service.key) ?? []).map((claim) => {
      const kind = getStrength(claim, service, this.#pools)
      const waitsUntilMs = kind === "awaited" ? claim.sinceMs + this.#bindingMs : undefined
      return omitUndefined({ kind, addresses: claim.addresses, waitsUntilMs })
    })
  }

  /** Records the addresses that a Service `has` now. `noted` are those that only its note says it had, and that no pool offers it yet. */
  update(service: ParsedService, has: readonly Ip[], nowMs: number, noted: readonly Ip[] = []): void {
    const { key } = service
    const before = this.#claims.get(key) ?? []
    const had = this.listHeld(key).length > 0 ? this.listHeld(key) : parseCurrentAddresses(service)
    if (this.retentionMs > 0) this.history.update(key, had, has, nowMs)
    if (getSharingConstraints(service).sharing === "")
      for (const address of has) if (!had.includes(address)) this.#forget(address, service, nowMs)

    const move = describeMove(service, before, had, has, this.#pools)
    const displaced = displace(move, nowMs)
    const carryOver = (claim: StoredClaim) =>
      isOver(claim, move, displaced) ? this.#retain(key, claim.addresses, claim.sinceMs) : claim
    this.#set(
      key,
      [
        { cause: "held", addresses: has, sinceMs: 0, request: digestRequest(service) },
        displaced,
        this.#retain(key, listRetained(move), nowMs),
        { cause: "noted", addresses: move.isSettled || has.length === 0 ? [] : noted, sinceMs: nowMs },
        ...before.filter(({ cause }) => cause !== "held").map(carryOver),
      ],
      nowMs,
    )
  }

  /** Records that a Service is gone. Its addresses are retained for a limited time, which repeated calls do not extend. */
  release(key: ServiceKey, nowMs: number): void {
    this.observe(key, undefined)
    this.history.update(key, [], [], nowMs)
    const others = (this.#claims.get(key) ?? []).filter(({ cause }) => cause !== "held" && cause !== "noted")
    this.#set(key, [this.#retain(key, this.listHeld(key), nowMs), ...others], nowMs)
  }

  /** Forgets the addresses that a Service has left, because they were never announced. */
  drop(key: ServiceKey, nowMs: number): void {
    this.#set(key, this.#claims.get(key)?.filter(({ cause }) => cause === "held") ?? [], nowMs)
  }

  /**
   * Imports the claims that differ between `base`, the old content of the ConfigMap, and `stored`. A Service that was alive when
   * they were saved is awaited if `isRestore`, and otherwise counts as deleted. What a Service holds now is never overwritten.
   */
  merge(base: StoredClaims, stored: StoredClaims, nowMs: number, isRestore = true): void {
    for (const key of new Set([...base.keys(), ...stored.keys()])) {
      if (isDeepStrictEqual(base.get(key), stored.get(key))) continue
      const held = this.#claims.get(key)?.filter(({ cause }) => cause === "held") ?? []
      const imported = (stored.get(key) ?? []).flatMap((claim): StoredClaim | [] => {
        if (held.length > 0 && (claim.cause === "held" || claim.cause === "awaited")) return []
        if (claim.cause === "held") return { ...claim, cause: isRestore ? "awaited" : "retained", sinceMs: nowMs }
        return { ...claim, sinceMs: Math.min(claim.sinceMs, nowMs) }
      })
      this.#set(key, [...held, ...imported], nowMs)
    }
  }

  /** Ends the binding claims whose time is over. */
  expire(nowMs: number): void {
    this.nextExpiryMs = Number.POSITIVE_INFINITY
    for (const key of this.#timed) this.#set(key, this.#claims.get(key) ?? [], nowMs)
  }

  /**
   * Deletes expired claims. If the rest exceed the size limit of their ConfigMap, the namespace with the most retained claims loses
   * its oldest ones. A claim with a deadline stays.
   */
  prune(nowMs: number): void {
    this.history.prune(nowMs)
    this.#pruneUsage()
    const remove = (key: ServiceKey, claim: StoredClaim) =>
      this.#set(key, this.#claims.get(key)?.filter((other) => !isDeepStrictEqual(other, claim)) ?? [], nowMs)
    for (const [key, claims] of this.#claims)
      for (const claim of claims)
        if (claim.cause === "retained" && nowMs - claim.sinceMs >= this.retentionMs) remove(key, claim)
    if (this.#bytes <= maxRecordBytes) return

    const all: { key: ServiceKey; claim: StoredClaim; bytes: number; place: number }[] = []
    for (const [key, claims] of this.#claims)
      for (const [index, claim] of claims.entries())
        all.push({ key, claim, bytes: countClaimBytes(key, claim, index), place: hasDeadline(claim) ? -1 : 0 })
    const counts = new Map<string, number>()
    for (const entry of all.sort((a, b) => b.claim.sinceMs - a.claim.sinceMs)) {
      if (entry.claim.cause !== "retained") continue
      entry.place = (counts.get(getNamespace(entry.key)) ?? 0) + 1
      counts.set(getNamespace(entry.key), entry.place)
    }
    let total = 0
    for (const { key, claim, bytes } of all.sort((a, b) => a.place - b.place)) {
      total += bytes
      if (total <= maxRecordBytes || claim.cause !== "retained") continue
      this.evictions++
      remove(key, claim)
    }
  }

  #pruneUsage(): void {
    const unused = new Set<string>()
    for (const [namespace, { held }] of this.#usage) if (held === 0) unused.add(namespace)
    if (unused.size === 0) return
    for (const key of this.#claims.keys()) unused.delete(getNamespace(key))
    for (const namespace of unused) this.#usage.delete(namespace)
  }

  get #bindingMs(): number {
    return Math.min(claimMs, this.retentionMs)
  }

  #retain(key: ServiceKey, addresses: readonly Ip[], sinceMs: number): StoredClaim {
    return omitUndefined({ cause: "retained", addresses, sinceMs, peak: this.#usage.get(getNamespace(key))?.peak })
  }

  /** Ends the retention of an address in the Service's namespace. That of other namespaces stays, or any tenant could erase it. */
  #forget(address: Ip, { key, namespace }: ParsedService, nowMs: number): void {
    for (const { kind, service } of this.#byAddress.get(address) ?? [])
      if (kind === "retained" && service !== key && getNamespace(service) === namespace)
        this.#set(
          service,
          this.#claims.get(service)?.map((claim) => narrow(claim, (ip) => ip !== address)) ?? [],
          nowMs,
        )
  }

  /** Of two claims on one address, the earlier in the list counts. */
  #set(key: ServiceKey, wanted: readonly StoredClaim[], nowMs: number): void {
    if (this.retentionMs === 0) return
    const seen = new Set<Ip>()
    const claims = wanted
      .flatMap((claim) => ageClaim(claim, nowMs - this.#bindingMs) ?? [])
      .map((claim) => narrow(claim, (ip) => !seen.has(ip) && Boolean(seen.add(ip))))
      .filter(({ addresses }) => addresses.length > 0)
      .filter(({ cause }, index) => index < maxClaims || cause !== "retained")
    const timed = claims.filter(hasDeadline)
    for (const { sinceMs } of timed) this.nextExpiryMs = Math.min(this.nextExpiryMs, sinceMs + this.#bindingMs)
    const before = this.#claims.get(key) ?? []
    if (isDeepStrictEqual(before, claims)) return

    this.revision++
    this.#bytes += countBytes(key, claims) - countBytes(key, before)
    const usage = this.#usage.get(getNamespace(key)) ?? { held: 0, peak: 0 }
    usage.held -= this.listHeld(key).length
    setOrDelete(this.#claims, key, claims.length > 0 ? claims : undefined)
    usage.held += this.listHeld(key).length
    usage.peak = Math.max(usage.peak, usage.held)
    this.#usage.set(getNamespace(key), usage)
    if (timed.length > 0) this.#timed.add(key)
    else this.#timed.delete(key)
    this.#index(key, before)
  }

  /** Updates `#byAddress` for the Service's claims, and for those that it had `before`. */
  #index(service: ServiceKey, before: readonly StoredClaim[]): void {
    const claims = this.#claims.get(service) ?? []
    for (const address of new Set([...before, ...claims].flatMap(({ addresses }) => addresses))) {
      const claim = claims.find(
        ({ cause, addresses }) => cause !== "held" && cause !== "noted" && addresses.includes(address),
      )
      const kind = claim && getStrength(claim, this.#services.get(service), this.#pools)
      const isAwaited = claim?.cause === "awaited" || claim?.isAwaited || undefined
      const next =
        claim &&
        kind &&
        omitUndefined<AddressRetention>({ kind, service, releasedAtMs: claim.sinceMs, isAwaited, peak: claim.peak })
      const { own = [], others = [] } = Object.groupBy(this.#byAddress.get(address) ?? [], (one) =>
        one.service === service ? "own" : "others",
      )
      if (isDeepStrictEqual(own[0], next)) continue
      if (next !== undefined) others.push(next)
      setOrDelete(this.#byAddress, address, others.length > 0 ? others : undefined)
      this.#onChange(
        address,
        [own[0], next].some((one) => one && isBinding(one)),
      )
    }
  }
}
