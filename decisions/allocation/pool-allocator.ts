import { getNamespace, type ServiceKey } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import { type IpFamily, getIpFamily, type Ip, ipFromNumber, ipToNumber } from "../../protocols/ip.ts"
import type { AddressRange } from "../../protocols/ip-range.ts"
import { setOrDelete } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { err, ok, type Result } from "../../common/result.ts"
import {
  type AddressCandidate,
  type AddressRetention,
  compareCandidates,
  type PoolClaims,
  type AddressClaims,
} from "./address-candidate.ts"
import { type AddressUse } from "./addresses-in-use.ts"
import { countPoolCapacity, isBuggyAddress, listAssignableRanges } from "./capacity.ts"
import { type Claim, findWinningClaim } from "./claim.ts"
import { FreeAddressIndex } from "./free-space.ts"
import type { AllocationRefusal } from "./reasons.ts"
import type { SharingConstraints } from "./sharing-constraints.ts"
import { type Assignment, checkSharing } from "./sharing.ts"
import { TombstoneMap } from "./tombstone-map.ts"
import { joinRefusals } from "./wait-graph.ts"
import { prefixContains } from "../../protocols/prefix.ts"

/** Address counts by family. A shared address counts once. */
export interface PoolCounters {
  readonly assigned: Readonly<Record<IpFamily, bigint>>
  readonly available: Readonly<Record<IpFamily, bigint>>
}

interface AddressUsers {
  sharing: string
  backend: string
  sharers: readonly SharingConstraints[]
}

/** Options for assigning addresses from a pool. */
export interface AssignOptions {
  /** If true, the pool returns the result without changing anything. */
  readonly dryRun?: boolean
  /**
   * The addresses that the Service has already. If present, the pool refuses any other address that another Service has a stronger
   * claim on, or may still show.
   */
  readonly held?: readonly Ip[]
}

interface Block extends AddressRange {
  readonly space: FreeAddressIndex
}

/** Tracks and assigns the addresses of one pool. */
export class PoolAllocator {
  readonly pool: Pool

  // These two maps are the pool's state. The fields below them are indexes, which must always agree with them.
  /** Only `#record` and `release` change it. */
  readonly #assignments = new TombstoneMap<ServiceKey, Assignment>()
  /** Only `reserve` changes it. No entry is empty. */
  readonly #claims = new TombstoneMap<Ip, AddressClaims>()

  /** `#assignments` by address. An address has an entry exactly while a Service has it. */
  readonly #used = new TombstoneMap<Ip, AddressUsers>()
  /** The addresses of `#used` that can be shared, by the `allow-shared-ip` value and Pod selector of their entry. No set is empty. */
  readonly #shared = new TombstoneMap<string, Set<Ip>>()
  /** By namespace, the number of addresses in `#claims` that are retained for its Services, and their highest `peak`. No count is 0. */
  readonly #retained = new Map<string, { count: number; peak: number }>()
  /** The assignable ranges. An address is free there unless it is in `#used` or claimed, which `#updateFreeSpace` keeps true. */
  readonly #blocks: readonly Block[]
  /** The number of addresses in `#used`. */
  readonly #assigned = { ipv4: 0n, ipv6: 0n }
  /** The number of addresses in `#blocks` that are not in `#used`. A claimed address counts as available. */
  readonly #available: Record<IpFamily, bigint>

  constructor(pool: Pool) {
    this.pool = pool
    this.#available = countPoolCapacity(pool)
    this.#blocks = listAssignableRanges(pool).map((block) => {
      const isUsable = (number: bigint) => !(pool.avoidBuggyIPs && isBuggyAddress(number, block.family))
      return { ...block, space: new FreeAddressIndex(block.first, block.last, isUsable) }
    })
    for (const address of pool.reservations?.keys() ?? []) this.#updateFreeSpace(address)
  }

  get assignments(): Pick<TombstoneMap<ServiceKey, Assignment>, "get" | "values"> {
    return this.#assignments
  }

  getCounters(): PoolCounters {
    return { assigned: { ...this.#assigned }, available: { ...this.#available } }
  }

  /** Records which addresses new assignments should avoid, and why. A Service that already has such an address keeps it. */
  reserve(changes: PoolClaims): void {
    for (const [address, claims] of changes) {
      this.#countRetained(this.#claims.get(address), -1)
      this.#countRetained(claims, 1)
      if (Object.keys(claims).length === 0) this.#claims.delete(address)
      else this.#claims.set(address, claims)
      this.#updateFreeSpace(address)
    }
  }

  #countRetained({ recorded = [] }: AddressClaims = {}, change: number): void {
    for (const [namespace, records] of Map.groupBy(recorded, ({ service }) => getNamespace(service))) {
      const before = this.#retained.get(namespace) ?? { count: 0, peak: 0 }
      const [count, peak] = [before.count + change, Math.max(before.peak, ...records.map((one) => one.peak ?? 0))]
      setOrDelete(this.#retained, namespace, count > 0 ? { count, peak } : undefined)
    }
  }

  /** Assigns exactly `addresses` to the Service, in place of those that it has in this pool. If refused, nothing changes. */
  assign(
    terms: SharingConstraints,
    addresses: readonly Ip[],
    { dryRun, held }: AssignOptions = {},
  ): Result<readonly Ip[], AllocationRefusal> {
    if (!addresses.every((address) => this.#has(address))) return err({ kind: "not-in-a-pool", addresses })
    const refusal = joinRefusals(
      addresses.flatMap(
        (address) =>
          (held?.includes(address) === false
            ? this.#checkWish(terms, address)
            : checkSharing(terms, address, this.#used.get(address)?.sharers ?? [])) ?? [],
      ),
    )
    if (refusal !== undefined) return err(refusal)
    if (dryRun) return ok(addresses)
    this.release(terms.key)
    this.#record(terms, addresses)
    return ok(addresses)
  }

  /** Returns the lowest free address of each family apart from `skip`, searching the ranges in order. It assigns nothing. */
  find(
    terms: SharingConstraints,
    families: readonly IpFamily[],
    skip: readonly Ip[] = [],
  ): Result<readonly Ip[], AllocationRefusal> {
    const before = this.#assignments.get(terms.key)
    // Release the Service's own addresses during the search, so that the search treats them as free.
    this.release(terms.key)
    for (const address of skip) this.#findBlock(address, ipToNumber(address))?.space.take(ipToNumber(address))
    const found = families.flatMap((family) => this.#findLowest(terms, family, skip) ?? [])
    const refusal = found.length < families.length ? this.#buildExhaustedRefusal(terms, families, skip) : undefined
    for (const address of skip) this.#updateFreeSpace(address)
    if (before !== undefined) this.#record(before.terms, before.addresses)
    return refusal === undefined ? ok(found) : err(refusal)
  }

  #buildExhaustedRefusal(
    terms: SharingConstraints,
    wanted: readonly IpFamily[],
    skip: readonly Ip[],
  ): AllocationRefusal {
    const best = {
      ipv4: this.#findBestCandidate(terms, "ipv4", skip),
      ipv6: this.#findBestCandidate(terms, "ipv6", skip),
    }
    const free = (["ipv4", "ipv6"] as const).filter((family) => best[family] !== undefined)
    const fallback = wanted.flatMap((family) => best[family] ?? [])
    const refusal = { kind: "pool-exhausted", pool: this.pool.name, wanted, free } as const
    if (fallback.length === wanted.length) return { ...refusal, fallback }
    const lacking = wanted.filter((family) => best[family] === undefined)
    const claimed = this.#findClaimed(terms, lacking)
    const uses = lacking.map((family) => this.#findBarringUse(terms, family))
    // A pool that lacks a family anyway is not held up by a host of the other.
    const inUse = uses.includes(undefined) ? undefined : uses[0]
    return omitUndefined({ ...refusal, claimed, inUse })
  }

  /** Returns the use of an address that the Service could otherwise have. A host's answer comes first, because it may end. */
  #findBarringUse(terms: SharingConstraints, family: IpFamily): AddressUse | undefined {
    let found: AddressUse | undefined
    for (const [address, { use }] of this.#claims.entries()) {
      if (use === undefined || getIpFamily(address) !== family || this.#checkUsers(terms, address)) continue
      if (this.#findBlock(address, ipToNumber(address)) && (found === undefined || use.kind === "answered")) found = use
    }
    return found
  }

  /** Returns true if each address of the family is a node's, so that the pool can only be meant for such addresses. */
  #hasOnlyNodes(family: IpFamily): boolean {
    let count = 0n
    for (const [address, { isNode }] of this.#claims.entries())
      if (isNode && getIpFamily(address) === family && this.#findBlock(address, ipToNumber(address))) count++
    return count >= countPoolCapacity(this.pool)[family]
  }

  /** Returns an unused address that the Service cannot have because of a claim. One that will end comes first. */
  #findClaimed(terms: SharingConstraints, families: readonly IpFamily[]): { address: Ip; claim: Claim } | undefined {
    for (const source of [this.#claims, this.pool.reservations])
      for (const [address] of source?.entries() ?? []) {
        if (this.#used.has(address) || !families.includes(getIpFamily(address))) continue
        const claim = findWinningClaim(terms.key, this.#listClaims(address), [])
        if (claim && this.#findBlock(address, ipToNumber(address)))
          return { address, claim: { kind: claim.kind, service: claim.service } }
      }
    return undefined
  }

  #listClaims(address: Ip): readonly Claim[] {
    const owners = this.pool.reservations?.get(address) ?? []
    const { recorded = [] } = this.#claims.get(address) ?? {}
    return [...owners.map((service) => ({ kind: "reserved" as const, service })), ...recorded]
  }

  #findBestCandidate(terms: SharingConstraints, family: IpFamily, skip: readonly Ip[]): AddressCandidate | undefined {
    const lowest = this.#findLowest(terms, family, skip)
    if (lowest !== undefined) return { address: lowest }
    let best: AddressCandidate | undefined
    const hasOnlyNodes = this.#hasOnlyNodes(family)
    for (const [address, { recorded = [], use }] of this.#claims.entries()) {
      const isBarred = use !== undefined && use.kind !== "external-ip" && !(hasOnlyNodes && use.kind === "host")
      if (getIpFamily(address) !== family || isBarred || skip.includes(address)) continue
      const candidate = omitUndefined<AddressCandidate>({
        address,
        use,
        retention: this.#pickRetention(terms.key, address, recorded),
      })
      const order =
        best && (compareCandidates(terms.key, candidate, best) || ipToNumber(address) - ipToNumber(best.address))
      if ((order ?? -1) < 0 && !this.#checkUsers(terms, address) && this.#findBlock(address, ipToNumber(address)))
        best = candidate
    }
    return best
  }

  /** Returns the Service's own record, or else the one that weighs most against it. */
  #pickRetention(key: ServiceKey, address: Ip, all: readonly AddressRetention[]): AddressCandidate["retention"] {
    let picked: AddressCandidate | undefined
    for (const record of all) {
      const retention = { count: 0, ...record, ...this.#retained.get(getNamespace(record.service)) }
      if (record.service === key) return retention
      if (picked === undefined || compareCandidates(key, { address, retention }, picked) > 0)
        picked = { address, retention }
    }
    return picked?.retention
  }

  /**
   * Updates the index of free addresses for one address. Assigned and claimed addresses are not free.
   * Returns false if the pool excludes the address.
   */
  #updateFreeSpace(address: Ip): boolean {
    const number = ipToNumber(address)
    const space = this.#findBlock(address, number)?.space
    if (this.#used.has(address) || this.#claims.has(address) || this.pool.reservations?.has(address))
      space?.take(number)
    else space?.free(number)
    return space !== undefined
  }

  release(key: ServiceKey): void {
    for (const address of this.#assignments.get(key)?.addresses ?? []) this.#vacate(key, address)
    this.#assignments.delete(key)
  }

  #record(terms: SharingConstraints, addresses: readonly Ip[]): void {
    this.#assignments.set(terms.key, { terms, addresses })
    for (const address of addresses) {
      const used = this.#used.get(address) ?? this.#occupy(address)
      this.#reindex(address, used, terms)
      used.sharers = [...used.sharers, terms]
    }
  }

  #occupy(address: Ip): AddressUsers {
    const used: AddressUsers = { sharing: "", backend: "", sharers: [] }
    this.#used.set(address, used)
    this.#assigned[getIpFamily(address)]++
    if (this.#updateFreeSpace(address)) this.#available[getIpFamily(address)]--
    return used
  }

  #vacate(key: ServiceKey, address: Ip): void {
    const used = this.#used.get(address)
    if (used === undefined) return
    used.sharers = used.sharers.filter((terms) => terms.key !== key)
    if (used.sharers.length > 0) return
    this.#reindex(address, used, { sharing: "", backend: "" })
    this.#used.delete(address)
    this.#assigned[getIpFamily(address)]--
    if (this.#updateFreeSpace(address)) this.#available[getIpFamily(address)]++
  }

  /**
   * Updates an address's entry in the index of shareable addresses.
   * The index is keyed by `allow-shared-ip` value and Pod selector.
   */
  #reindex(
    address: Ip,
    used: AddressUsers,
    { sharing, backend }: Pick<SharingConstraints, "sharing" | "backend">,
  ): void {
    if (used.sharing !== "") {
      const terms = getTermsKey(used)
      const addresses = this.#shared.get(terms)
      addresses?.delete(address)
      if (addresses?.size === 0) this.#shared.delete(terms)
    }
    used.sharing = sharing
    used.backend = backend
    // Without an `allow-shared-ip` annotation, the address cannot be shared.
    if (sharing === "") return
    const terms = getTermsKey(used)
    this.#shared.set(terms, (this.#shared.get(terms) ?? new Set<Ip>()).add(address))
  }

  /** Checks the Service against all that have the address, may still show it, or have a claim on it. */
  #checkUsers(terms: SharingConstraints, address: Ip): AllocationRefusal | undefined {
    const { holders = [] } = this.#claims.get(address) ?? {}
    const sharers = this.#used.get(address)?.sharers ?? []
    const conflict = checkSharing(terms, address, [...sharers, ...holders])
    const claim = conflict ? undefined : findWinningClaim(terms.key, this.#listClaims(address), sharers)
    return claim ? { kind: "address-claimed", address, claim: { kind: claim.kind, service: claim.service } } : conflict
  }

  /** Like `#checkUsers`, but a conflict names its blockers, unless a claim would keep the Service out after they have left. */
  #checkWish(terms: SharingConstraints, address: Ip): AllocationRefusal | undefined {
    const refusal = this.#checkUsers(terms, address)
    if (refusal?.kind !== "sharing-conflict" && refusal?.kind !== "port-in-use") return refusal
    const users = [...(this.#used.get(address)?.sharers ?? []), ...(this.#claims.get(address)?.holders ?? [])]
    const { staying = [], leaving = [] } = Object.groupBy(users, (user) =>
      checkSharing(terms, address, [user]) ? "leaving" : "staying",
    )
    const isClaimed = findWinningClaim(terms.key, this.#listClaims(address), staying) !== undefined
    return { ...refusal, blockers: isClaimed ? [] : leaving.map(({ key }) => key) }
  }

  #findLowest(terms: SharingConstraints, family: IpFamily, skip: readonly Ip[]): Ip | undefined {
    const sharable = terms.sharing === "" ? undefined : this.#shared.get(getTermsKey(terms))
    for (const block of this.#blocks) {
      if (block.family !== family) continue
      let lowest = block.space.findLowest()
      for (const address of sharable ?? []) {
        if (getIpFamily(address) !== family || skip.includes(address)) continue
        const number = ipToNumber(address)
        if (number < block.first || number > block.last || (lowest !== undefined && number > lowest)) continue
        const { use } = this.#claims.get(address) ?? {}
        if ((use === undefined || use.kind === "external-ip") && this.#checkUsers(terms, address) === undefined)
          lowest = number
      }
      if (lowest !== undefined) return ipFromNumber(lowest, family)
    }
    return undefined
  }

  #has(address: Ip): boolean {
    const number = ipToNumber(address)
    if (this.pool.avoidBuggyIPs && isBuggyAddress(number, getIpFamily(address))) return false
    return (
      this.#findBlock(address, number) !== undefined || this.pool.blocks.some((block) => prefixContains(block, address))
    )
  }

  #findBlock(address: Ip, number: bigint): Block | undefined {
    const family = getIpFamily(address)
    return this.#blocks.find((b) => b.family === family && b.first <= number && number <= b.last)
  }
}

const getTermsKey = ({ sharing, backend }: Pick<SharingConstraints, "sharing" | "backend">): string =>
  JSON.stringify([sharing, backend])
