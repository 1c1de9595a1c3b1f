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
import { graceMs, noteWaitMs, type OwnClaim, restoreQuietMs } from "./claim.ts"
import { checkPoolAccess } from "./compatibility.ts"
import { checkRules } from "./may-have.ts"
import { readNote } from "./note.ts"
import { type AllocationHints, type AllocationVerdict, awaitsSharers } from "./outcome.ts"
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
import {
  parseCurrentAddresses,
  getSharingConstraints,
  getRequestedIps,
  poolAnnotation,
  requestsMove,
} from "./request.ts"
import { isReservedFor, listReserved } from "./reserved.ts"
import { RetentionTable } from "./retention-table.ts"
import { filterSlips, pickRelated } from "./slip.ts"
import { listBlockers, WaitGraph } from "./wait-graph.ts"
import type { News } from "./wait-list.ts"
import { followChoice, type Tentative } from "./tentative.ts"
import { type Assignment, checkSharing, releasesAddress } from "./sharing.ts"

type Pools = ReadonlyMap<string, Pool>

const useKinds: readonly AddressUse["kind"][] = ["router", "host", "api-server", "answered", "external-ip", "proxied"]

/**
 * Tracks the claims on addresses (`claim.ts`), and what else speaks against assigning them. It outlives changes to the pools, and
 * tells each pool its part. Times are Unix milliseconds.
 */
export class ClaimTable {
  readonly retention: RetentionTable
  readonly #tentative = new Map<ServiceKey, Tentative>()
  readonly #changed = new Set<Ip>()
  readonly #usesBySource = new Map<string, AddressesInUse>()
  readonly #sourcesByAddress = new Map<Ip, Set<string>>()
  readonly #held = new Map<ServiceKey, Assignment>()
  readonly #holders = new Map<Ip, readonly SharingConstraints[]>()
  /** Maps a rebased address to the retained addresses that it stands for. */
  readonly #origins = new Map<Ip, Set<Ip>>()
  /** When each Service was first seen with an address that is in no pool. */
  readonly #strandedAt = new Map<ServiceKey, number>()
  /** When each Service that awaits its sharers' edits gives up. */
  readonly #sharingEndMs = new Map<ServiceKey, number>()
  /** The volatile pools of the configuration before the current one. */
  #formerPools: readonly Pool[] = []
  readonly #waits = new WaitGraph()
  #news: News | undefined
  #restoreEndMs = 0
  /** The Services that the running restore has created, and how long each waits for its end at most. */
  readonly #restored = new Map<ServiceKey, number>()

  constructor(retentionMs: number) {
    this.retention = new RetentionTable(retentionMs, (address, isNews) => {
      this.#changed.add(address)
      if (isNews) this.#news = "all"
    })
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
  hold(service: ParsedService, shown: readonly Ip[], assigned: readonly Ip[]): boolean {
    if (shown.every((ip) => assigned.includes(ip))) return this.unhold(service.key)
    const terms = getSharingConstraints(service)
    const next = listReplacements(service, this.retention.pools).filter(
      (ip) => !checkSharing(terms, ip, this.#holders.get(ip) ?? []),
    )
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
    this.retention.observe(service.key, service)
    if (nowMs >= this.#restoreEndMs) this.#restored.clear()
    if (this.#readNote(service) === undefined) return
    this.#restored.set(service.key, (service.createdAtMs ?? 0) + noteWaitMs)
    this.#restoreEndMs = Math.max(this.#restoreEndMs, Math.min(service.createdAtMs ?? 0, nowMs) + restoreQuietMs)
  }

  /** Records the decision for a Service, whose status does not show it yet. */
  record(service: ParsedService, verdict: AllocationVerdict, nowMs: number): void {
    const { key } = service
    const { pools } = this.retention
    const { decision, reasons } = verdict
    const addresses = decision.ingress.flatMap((ip) => parseIp(ip) ?? [])
    const noted = this.#readNote(service) ?? []
    const isLate = noted.some((ip) => {
      const pool = findPool(pools, [ip])
      return pool === undefined || checkPoolAccess(pool, service) !== undefined
    })
    const before = this.#tentative.get(key) ?? (this.retention.claims.has(key) ? undefined : "new")
    setOrDelete(this.#tentative, key, followChoice(before, service, verdict))
    this.retention.update(service, addresses, nowMs, isLate ? noted : [])
    if (before === "replacing" || reasons.some(({ kind }) => kind === "choice-taken")) this.retention.drop(key, nowMs)

    if (!awaitsSharers(verdict)) this.#sharingEndMs.delete(key)
    else this.#sharingEndMs.getOrInsert(key, nowMs + graceMs)

    const staysAnyway =
      addresses.every((ip) => getRequestedIps(service).includes(ip)) ||
      listAdditional(service).some((ip) => ip === addresses[0])
    const blockers = reasons.flatMap((reason) =>
      !staysAnyway && (reason.kind === "claim-unmet" || reason.kind === "not-assigned")
        ? listBlockers(reason.refusal)
        : [],
    )
    // Other Services may share a reserved address from now on.
    const hasNew = reasons.some(
      (reason) => reason.kind === "assigned" || (reason.kind === "additional" && reason.isNew),
    )
    const isRedeemed = hasNew && addresses.some((ip) => isReservedFor(key, ip, pools))
    const hasFewerBlockers = this.#waits.set(key, blockers)
    // A Service that still waits may now close a circle.
    if (hasFewerBlockers && blockers.length > 0) this.#news = "all"
    else if (hasFewerBlockers || isRedeemed) this.#news ??= "unblocked"
  }

  /** Returns until when the Service keeps addresses that it can no longer share. Undefined if it has none. */
  getSharingEnd(key: ServiceKey): number | undefined {
    return this.#sharingEndMs.get(key)
  }

  /** Records that a Service is gone. Returns true if that frees an address that it held without having it assigned. */
  remove(service: ParsedService, nowMs: number): boolean {
    const { key } = service
    const shown = parseCurrentAddresses(service)
    if (shown.length > 0) this.retention.update(service, shown, nowMs)
    this.retention.release(key, nowMs)
    this.#strandedAt.delete(key)
    this.#sharingEndMs.delete(key)
    this.#restored.delete(key)
    this.#waits.set(key, [])
    this.#tentative.delete(key)
    return this.unhold(key)
  }

  /** After a claim or a wait has begun or ended, returns once which of the waiting Services that may help. */
  takeNews(): News | undefined {
    const news = this.#news
    this.#news = undefined
    return news
  }

  setPools(pools: Pools): void {
    this.#formerPools = [...this.retention.pools.values()].filter(isVolatilePool)
    this.retention.setPools(pools)
  }

  /**
   * Returns the time until which a Service keeps an address that is in no pool, or undefined if it is to be decided now. Pools must
   * not overlap, so a range is in none for a moment when its pool is renamed or split.
   */
  findGraceEnd(service: ParsedService, nowMs: number): number | undefined {
    const { key } = service
    if (!this.#isStranded(service, nowMs)) return void this.#strandedAt.delete(key)
    const sinceMs = Math.min(this.#strandedAt.get(key) ?? nowMs, nowMs)
    this.#strandedAt.set(key, sinceMs)
    return nowMs < sinceMs + graceMs ? sinceMs + graceMs : undefined
  }

  #isStranded(service: ParsedService, nowMs: number): boolean {
    const { pools } = this.retention
    const outside = parseCurrentAddresses(service).filter((ip) => !findPool(pools, [ip]))
    if (service.type !== "LoadBalancer" || outside.length === 0) return false
    const isOwnVolatile = (pool: Pool) => isVolatilePool(pool) && isOwnPool(service, pool)
    if ([...pools.values(), ...this.#formerPools].some(isOwnVolatile) || needsRenumbering(service, pools)) return false
    if (requestsMove(service))
      return filterSlips(service, parseCurrentAddresses(service), pools).some(
        (own) =>
          outside.includes(own) && !pickRelated(getRequestedIps(service), own).some((ip) => findPool(pools, [ip])),
      )

    // The undo of a slip in a pool takes the range that the Service has moved to, and needs no grace.
    const hints = this.getHints(service, nowMs)
    const first = hints.claims?.find(({ kind }) => kind === "displaced")?.addresses
    return first === undefined || checkRules({ service, pools, hints }, first, "displaced") !== undefined
  }

  getHints(service: ParsedService, nowMs: number): AllocationHints {
    const { key } = service
    const { pools } = this.retention
    const noted = this.#readNote(service)
    const endMs = (service.createdAtMs ?? 0) + noteWaitMs
    // A pool of the noted name shows that the restore has no pool left to create for the Service.
    const waits = nowMs < endMs && !service.annotations[poolAnnotation]?.split(",", 2).every((name) => pools.has(name))
    const addresses = noted?.filter((address) => !this.retention.byAddress.has(address))
    const claims: readonly OwnClaim[] = addresses
      ? [{ kind: "noted", addresses, ...(waits && { waitsUntilMs: endMs }) }]
      : this.retention.listClaims(service)
    const restoreEndMs = Math.min(this.#restoreEndMs, noted ? endMs : (this.#restored.get(key) ?? 0))

    const knownUses = new Map<Ip, AddressUse>()
    const requested = resolveRequest(service, pools)
    const previous = [...claims.flatMap((claim) => claim.addresses), ...parseCurrentAddresses(service)]
    const successors = previous.flatMap((address) => listSuccessors(service, address, pools))
    const wanted = [...previous, ...listReserved(key, pools)]
    for (const address of [
      ...wanted,
      ...successors,
      ...(requested.ok ? requested.value : []),
      ...listAdditional(service),
    ]) {
      const use = this.#findKnownUse(address, key)
      if (use !== undefined && !isOwnUse(use, service)) knownUses.set(address, use)
    }

    const takenChoice = this.#tentative.has(key) ? previous.find((ip) => knownUses.get(ip)?.isWithheld) : undefined
    const leaving = wanted.flatMap((ip) => this.#holders.get(ip) ?? []).map((terms) => terms.key)
    const isSharing = service.ingress.length > 0 && getSharingConstraints(service).sharing !== ""
    return omitUndefined({
      takenChoice,
      mayAwaitSharers: (isSharing && nowMs < (this.#sharingEndMs.get(key) ?? Infinity)) || undefined,
      waiters: this.#waits.findWaiters(key),
      leaving: leaving.length > 0 ? leaving : undefined,
      isUnshared: parseCurrentAddresses(service).some((ip) => this.#lacksOwner(ip, key)) || undefined,
      claims: claims.length > 0 && takenChoice === undefined ? claims : undefined,
      restoreEndMs: nowMs < restoreEndMs ? restoreEndMs : undefined,
      knownUses: knownUses.size > 0 ? knownUses : undefined,
    })
  }

  #lacksOwner(address: Ip, user: ServiceKey): boolean {
    const { retention } = this
    const owners = findPool(retention.pools, [address])?.reservations?.get(address) ?? [user]
    return retention.retentionMs > 0 && !owners.some((key) => key === user || retention.listHeld(key).includes(address))
  }

  /** A record is the controller's own word, so a note counts only without one. */
  #readNote(service: ParsedService): readonly Ip[] | undefined {
    const { retentionMs, claims } = this.retention
    return retentionMs > 0 && service.type === "LoadBalancer" && !claims.has(service.key)
      ? readNote(service)
      : undefined
  }

  /** Marks all claims as changed, so that newly created pools receive the complete list. */
  markAllChanged(): void {
    for (const address of this.#origins.keys()) this.#changed.add(address)
    this.#origins.clear()
    for (const map of [this.retention.byAddress, this.#sourcesByAddress, this.#holders])
      for (const address of map.keys()) this.#changed.add(address)
  }

  /** Returns the claims that changed since the last call, grouped by pool name, and clears the list of changes. */
  takeChanges(): ReadonlyMap<string, PoolClaims> {
    const { pools } = this.retention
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
