import { isDeepStrictEqual } from "node:util"
import { setOrDelete } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { listAdditional } from "../../config/additional-ips.ts"
import type { ParsedService, ServiceKey } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"
import type { AddressClaims, PoolClaims } from "./address-candidate.ts"
import type { SharingConstraints } from "./sharing-constraints.ts"
import { type AddressesInUse, type AddressUse, isOwnUse } from "./addresses-in-use.ts"
import { claimMs, graceMs, type OwnClaim, restoreQuietMs } from "./claim.ts"
import { readNote } from "./note.ts"
import type { AllocationHints, AllocationVerdict } from "./outcome.ts"
import { findPool } from "./pool-index.ts"
import {
  isOwnPool,
  isVolatilePool,
  listRebased,
  listReplacements,
  listSuccessors,
  needsRenumbering,
  resolveRequest,
} from "./renumber.ts"
import { parseCurrentAddresses, getSharingConstraints, requestsMove } from "./request.ts"
import { listReserved } from "./reserved.ts"
import { RetentionTable } from "./retention-table.ts"
import { isTentative } from "./tentative.ts"
import { type Assignment, checkSharing, releasesAddress } from "./sharing.ts"

type Pools = ReadonlyMap<string, Pool>

const useKinds: readonly AddressUse["kind"][] = ["router", "host", "api-server", "answered", "external-ip", "proxied"]

/**
 * Tracks the claims on addresses (`claim.ts`), and what else speaks against assigning them. It outlives changes to the pools, and
 * tells each pool its part. Times are Unix milliseconds.
 */
export class ClaimTable {
  readonly retention: RetentionTable
  readonly #tentative = new Set<ServiceKey>()
  readonly #changed = new Set<Ip>()
  readonly #usesBySource = new Map<string, AddressesInUse>()
  readonly #sourcesByAddress = new Map<Ip, Set<string>>()
  readonly #held = new Map<ServiceKey, Assignment>()
  readonly #holders = new Map<Ip, readonly SharingConstraints[]>()
  /** Maps a rebased address to the retained addresses that it stands for. */
  readonly #origins = new Map<Ip, Set<Ip>>()
  /** When each Service was first seen with an address that is in no pool. */
  readonly #strandedAt = new Map<ServiceKey, number>()
  /** The volatile pools of the configuration before the current one. */
  #formerPools: readonly Pool[] = []
  #restoreEndMs = 0
  /** The Services that the running restore has created, and how long each waits for its end at most. */
  readonly #restored = new Map<ServiceKey, number>()
  readonly #readsNotes: boolean

  constructor(retentionMs: number, readsNotes = retentionMs > 0) {
    this.#readsNotes = readsNotes
    this.retention = new RetentionTable(retentionMs, (address) => this.#changed.add(address))
  }

  /**
   * Records addresses that pools should avoid, such as node addresses and cluster IPs.
   * Replaces the earlier list from the same source. Returns the addresses whose use has ended or changed.
   */
  setKnownUses(
    /**
     * Identifies the owner of the addresses to avoid. For a Service's IPs, pass the Service's `namespace/name`.
     * For the IPs of Nodes and BGPPeers, pass the word `configuration`.
     */
    source: string,
    uses: AddressesInUse | undefined,
  ): readonly Ip[] {
    const previous = this.#usesBySource.get(source)
    if (isDeepStrictEqual(previous, uses)) return []
    for (const address of previous?.keys() ?? []) {
      const sources = this.#sourcesByAddress.get(address)
      sources?.delete(source)
      if (sources?.size === 0) this.#sourcesByAddress.delete(address)
      this.#changed.add(address)
    }
    setOrDelete(this.#usesBySource, source, uses)
    for (const address of uses?.keys() ?? []) {
      this.#sourcesByAddress.set(address, (this.#sourcesByAddress.get(address) ?? new Set<string>()).add(source))
      this.#changed.add(address)
    }
    return [...(previous ?? [])].flatMap(([address, { kind }]) => (uses?.get(address)?.kind === kind ? [] : address))
  }

  /**
   * Forgets the cluster IPs and external IPs of deleted Services, so that pools can assign those addresses freely
   * again. `services` lists the Services that still exist.
   */
  pruneKnownUses(services: ReadonlySet<ServiceKey>): void {
    for (const source of this.#usesBySource.keys())
      if (source !== "configuration" && !services.has(source)) this.setKnownUses(source, undefined)
  }

  /**
   * Holds the addresses that a Service's status may show, and those to which it is being renumbered, unless they are assigned
   * to it. Of two Services with one host part, the first wins. Returns true if the call frees an address or a port.
   */
  hold(service: ParsedService, shown: readonly Ip[], assigned: readonly Ip[], pools: Pools): boolean {
    if (shown.every((ip) => assigned.includes(ip))) return this.unhold(service.key)
    const terms = getSharingConstraints(service)
    const next = listReplacements(service, pools).filter((ip) => !checkSharing(terms, ip, this.#holders.get(ip) ?? []))
    const addresses = [...new Set([...shown, ...next])].filter((ip) => !assigned.includes(ip))
    return this.#setHeld(terms.key, { terms, addresses })
  }

  /** Ends a Service's `hold`. Returns true if it held an address. */
  unhold(key: ServiceKey): boolean {
    return this.#setHeld(key, undefined)
  }

  #setHeld(key: ServiceKey, after: Assignment | undefined): boolean {
    const before = this.#held.get(key)
    setOrDelete(this.#held, key, after)
    const held = new Set(after?.addresses)
    for (const address of new Set([...(before?.addresses ?? []), ...held])) {
      const holders = (this.#holders.get(address) ?? []).filter((terms) => terms.key !== key)
      if (after && held.has(address)) holders.push(after.terms)
      setOrDelete(this.#holders, address, holders.length > 0 ? holders : undefined)
      this.#changed.add(address)
    }
    return releasesAddress(before, after)
  }

  /** Call it for each new version of a Service, so that a restore is noticed before any of its Services is decided. */
  observe(service: ParsedService, nowMs: number): void {
    if (nowMs >= this.#restoreEndMs) this.#restored.clear()
    if (this.#readNote(service) === undefined) return
    this.#restored.set(service.key, (service.createdAtMs ?? 0) + claimMs)
    this.#restoreEndMs = Math.max(this.#restoreEndMs, Math.min(service.createdAtMs ?? 0, nowMs) + restoreQuietMs)
  }

  /** Records the decision for a Service, whose status does not show it yet. */
  record(service: ParsedService, verdict: AllocationVerdict, pools: Pools, nowMs: number): void {
    const { decision, reasons } = verdict
    const before = this.#tentative.delete(service.key)
      ? "tentative"
      : this.retention.records.has(service.key)
        ? "known"
        : "new"
    if (isTentative(service, verdict, before)) this.#tentative.add(service.key)
    const addresses = decision.ingress.flatMap((ip) => parseIp(ip) ?? [])
    this.retention.update(service, addresses, pools, nowMs)
    if (addresses.length === 0 && reasons.some(({ kind }) => kind === "choice-taken"))
      this.retention.drop(service.key, nowMs)
    // Other Services may share a reserved address from now on.
    const assigned = reasons.find((reason) => reason.kind === "assigned")
    const hasNew = assigned !== undefined || reasons.some((reason) => reason.kind === "additional" && reason.isNew)
    if (hasNew && listReserved(service.key, pools).some((ip) => addresses.includes(ip))) this.retention.hasNews = true
  }

  /** Records that a Service is gone. Returns true if that frees an address that it held without having it assigned. */
  remove(service: ParsedService, pools: Pools, nowMs: number): boolean {
    const shown = parseCurrentAddresses(service)
    if (shown.length > 0) this.retention.update(service, shown, pools, nowMs)
    this.retention.release(service.key, nowMs)
    this.#strandedAt.delete(service.key)
    this.#restored.delete(service.key)
    this.#tentative.delete(service.key)
    return this.unhold(service.key)
  }

  /** Call it with the pools that a new configuration replaces. */
  retirePools(pools: Pools): void {
    this.#formerPools = [...pools.values()].filter(isVolatilePool)
  }

  /**
   * Returns the time until which a Service keeps an address that is in no pool, or undefined if it is to be decided now. Pools must
   * not overlap, so a range is in none for a moment when its pool is renamed or split.
   */
  findGraceEnd(service: ParsedService, pools: Pools, nowMs: number): number | undefined {
    const { key } = service
    if (!this.#isStranded(service, pools)) return void this.#strandedAt.delete(key)
    const sinceMs = Math.min(this.#strandedAt.get(key) ?? nowMs, nowMs)
    this.#strandedAt.set(key, sinceMs)
    return nowMs < sinceMs + graceMs ? sinceMs + graceMs : undefined
  }

  #isStranded(service: ParsedService, pools: Pools): boolean {
    if (service.type !== "LoadBalancer" || parseCurrentAddresses(service).every((ip) => findPool(pools, [ip])))
      return false
    const isOwnVolatile = (pool: Pool) => isVolatilePool(pool) && isOwnPool(service, pool)
    if ([...pools.values(), ...this.#formerPools].some(isOwnVolatile)) return false
    return !needsRenumbering(service, pools) && !requestsMove(service)
  }

  getHints(service: ParsedService, pools: Pools, nowMs: number): AllocationHints {
    const noted = this.#readNote(service)
    const endMs = (service.createdAtMs ?? 0) + claimMs
    const claims = noted
      ? [this.#toNotedClaim(noted, nowMs < endMs ? endMs : undefined)]
      : this.retention.listClaims(service.key)
    const restoreEndMs = Math.min(this.#restoreEndMs, noted ? endMs : (this.#restored.get(service.key) ?? 0))

    const knownUses = new Map<Ip, AddressUse>()
    const requested = resolveRequest(service, pools)
    const previous = [...claims.flatMap(({ addresses }) => addresses), ...parseCurrentAddresses(service)]
    const successors = previous.flatMap((address) => listSuccessors(service, address, pools))
    const wanted = [...(requested.ok ? requested.value : []), ...listReserved(service.key, pools)]
    for (const address of [...previous, ...successors, ...wanted, ...listAdditional(service)]) {
      const use = this.#findKnownUse(address, service.key)
      if (use !== undefined && !isOwnUse(use, service)) knownUses.set(address, use)
    }

    const takenChoice = this.#tentative.has(service.key)
      ? previous.find((ip) => knownUses.get(ip)?.isWithheld)
      : undefined
    return omitUndefined({
      takenChoice,
      isUnshared: parseCurrentAddresses(service).some((ip) => this.#lacksOwner(ip, service.key, pools)) || undefined,
      claims: claims.length > 0 && takenChoice === undefined ? claims : undefined,
      restoreEndMs: nowMs < restoreEndMs ? restoreEndMs : undefined,
      knownUses: knownUses.size > 0 ? knownUses : undefined,
    })
  }

  #lacksOwner(address: Ip, user: ServiceKey, pools: Pools): boolean {
    const owner = findPool(pools, [address])?.reservations?.get(address) ?? user
    const { retentionMs, records } = this.retention
    return owner !== user && retentionMs > 0 && !records.get(owner)?.addresses.includes(address)
  }

  /** A record is the controller's own word, so a note counts only without one. */
  #readNote(service: ParsedService): readonly Ip[] | undefined {
    return this.#readsNotes && !this.retention.records.has(service.key) ? readNote(service) : undefined
  }

  #toNotedClaim(noted: readonly Ip[], waitsUntilMs: number | undefined): OwnClaim {
    const addresses = noted.filter((address) => !this.retention.byAddress.has(address))
    return omitUndefined({ kind: "noted", addresses, waitsUntilMs })
  }

  /** Marks all claims as changed, so that newly created pools receive the complete list. */
  markAllChanged(): void {
    for (const address of this.#origins.keys()) this.#changed.add(address)
    this.#origins.clear()
    for (const map of [this.retention.byAddress, this.#sourcesByAddress, this.#holders])
      for (const address of map.keys()) this.#changed.add(address)
  }

  /** Returns the claims that changed since the last call, grouped by pool name, and clears the list of changes. */
  takeChanges(pools: Pools): ReadonlyMap<string, PoolClaims> {
    const byPool = new Map<string, Map<Ip, AddressClaims>>()
    for (const address of this.#changed) this.#updateOrigins(address, pools)
    for (const address of this.#changed) {
      const name = findPool(pools, [address])?.name
      if (name === undefined) continue
      // An address has a rebased one in each pool that keeps host bits, and cannot bind them all.
      const rebased = [...(this.#origins.get(address) ?? [])]
        .flatMap((origin) => this.retention.byAddress.get(origin) ?? [])
        .map((claim) => ({ ...claim, kind: "retained" as const }))
      const recorded = [...(this.retention.byAddress.get(address) ?? []), ...rebased]
      const use = this.#findKnownUse(address)
      const claims: AddressClaims = omitUndefined({
        recorded: recorded.length > 0 ? recorded : undefined,
        holders: this.#holders.get(address),
        use: use?.kind === "proxied" ? undefined : use,
        isNode: this.#usesBySource.get("configuration")?.get(address)?.kind === "host" || undefined,
      })
      byPool.set(name, (byPool.get(name) ?? new Map<Ip, AddressClaims>()).set(address, claims))
    }
    this.#changed.clear()
    return byPool
  }

  #updateOrigins(address: Ip, pools: Pools): void {
    for (const rebased of listRebased(address, pools).values()) {
      const origins = this.#origins.get(rebased) ?? new Set<Ip>()
      if (this.retention.byAddress.has(address)) origins.add(address)
      else if (!origins.delete(address)) continue
      setOrDelete(this.#origins, rebased, origins.size > 0 ? origins : undefined)
      this.#changed.add(rebased)
    }
  }

  /** Returns the use that weighs most, so that a tenant's external IP cannot hide that of a node or router. */
  #findKnownUse(address: Ip, exceptSource?: string): AddressUse | undefined {
    const uses = [...(this.#sourcesByAddress.get(address) ?? [])].flatMap((source) =>
      source === exceptSource ? [] : (this.#usesBySource.get(source)?.get(address) ?? []),
    )
    return uses.sort((a, b) => useKinds.indexOf(a.kind) - useKinds.indexOf(b.kind))[0]
  }
}
