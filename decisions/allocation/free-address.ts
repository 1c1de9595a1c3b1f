import { err, ok, type Result } from "../../common/result.ts"
import { listAdditional } from "../../config/additional-ips.ts"
import { getIpFamily, type Ip, type IpFamily } from "../../protocols/ip.ts"
import { type AddressCandidate, compareCandidates } from "./address-candidate.ts"
import { checkPoolAccess, getPriorityRank, rankPools } from "./compatibility.ts"
import { type FamilyOptions, getOtherFamily } from "./families.ts"
import type { AllocationSteps } from "./may-have.ts"
import type { DecisionContext } from "./outcome.ts"
import { findPool } from "./pool-index.ts"
import type { AllocationRefusal, AssignmentMethod } from "./reasons.ts"
import { getRequestedPool, getRequestedPools } from "./request.ts"

/*
 * A Service that cannot get all its retained addresses back is served like a new Service, and gets the rest only from an
 * equally good pool. Retention never changes the priority or the IP families that other Services get.
 */

/** `method` is absent if the Service has these addresses already. */
export type Choice = Result<
  { readonly addresses: readonly Ip[]; readonly method?: AssignmentMethod },
  AllocationRefusal
>

/** One address of each wanted family. */
type Offer = readonly AddressCandidate[]

interface Search {
  /** Best first. Only a pool that has no free address offers one that is retained or has another use. */
  readonly offers: readonly Offer[]
  readonly refusals: readonly AllocationRefusal[]
}

/** Asks pools of equal rank. A pool with one of the Service's `former` addresses comes first, and offers that address. */
function* search(
  { service, terms, pools }: DecisionContext,
  names: readonly string[],
  families: readonly IpFamily[],
  former: readonly Ip[],
): AllocationSteps<Search> {
  const listOwn = (name: string) =>
    former.filter((ip) => families.includes(getIpFamily(ip)) && findPool(pools, [ip])?.name === name)
  const [offers, refusals]: [Offer[], AllocationRefusal[]] = [[], []]
  for (const pool of former.length > 0 ? names.toSorted((a, b) => listOwn(b).length - listOwn(a).length) : names) {
    const own = listOwn(pool).map((address) => ({ address }))
    const missing = families.filter((family) => own.every(({ address }) => getIpFamily(address) !== family))
    const response =
      missing.length > 0
        ? yield { kind: "find", pool, terms, families: missing, skip: listAdditional(service) }
        : ok([])
    if (response.ok) return { offers: [[...own, ...response.value.map((address) => ({ address }))]], refusals }
    refusals.push(response.error)
    if (response.error.kind === "pool-exhausted" && response.error.fallback)
      offers.push([...own, ...response.error.fallback])
  }
  const findWorst = (offer: Offer) => offer.reduce((a, b) => (compareCandidates(service.key, a, b) > 0 ? a : b))
  return { offers: offers.sort((a, b) => compareCandidates(service.key, findWorst(a), findWorst(b))), refusals }
}

/** Like `search`, but each family may come from another of the pools. */
function* searchEach(
  context: DecisionContext,
  names: readonly string[],
  families: readonly IpFamily[],
  former: readonly Ip[],
): AllocationSteps<Result<Offer, AllocationRefusal>> {
  const found: AddressCandidate[] = []
  for (const part of names.length === 1 ? [families] : families.map((family) => [family])) {
    const { offers, refusals } = yield* search(context, names, part, former)
    if (names.length === 1 && refusals[0] && !offers[0]) return err(refusals[0])
    found.push(...(offers[0] ?? []))
  }
  const free = found.map(({ address }) => getIpFamily(address))
  const pool = names.join(",")
  return found.length === families.length ? ok(found) : err({ kind: "pool-exhausted", pool, wanted: families, free })
}

/** Returns an offer's addresses, and adds what speaks against them to the reasons. */
function accept({ service, hints, reasons }: DecisionContext, offer: Offer): readonly Ip[] {
  for (const { address, retention, use } of offer) {
    if (use !== undefined && !hints.knownUses?.has(address)) reasons.push({ kind: "address-in-use", address, use })
    if (retention !== undefined && retention.service !== service.key)
      reasons.push({ kind: "retention-overridden", address, service: retention.service })
  }
  return offer.map(({ address }) => address)
}

/**
 * Chooses from the requested pools or, as in MetalLB, from those that select the Service and then from those that are open to all.
 * Within each list, both families count more than a pool's priority. The `former` addresses only decide among equally good ones.
 */
export function* findFreeAddresses(
  context: DecisionContext,
  options: FamilyOptions,
  former: readonly Ip[],
): AllocationSteps<Choice> {
  const { service, pools, reasons } = context
  const { pinned, open, skipped } = rankPools(service, pools)
  const requested = getRequestedPools(service)
  const choose = (offer: Offer): Choice => {
    const addresses = accept(context, offer)
    const isPinned = pinned.some((pool) => pool === findPool(pools, addresses))
    const method: AssignmentMethod =
      requested.length > 0 ? "requested-pool" : isPinned ? "pool-selects-service" : "automatic"
    return ok({ addresses, method: addresses.some((ip) => former.includes(ip)) ? "previous-addresses" : method })
  }

  let refusal: AllocationRefusal | undefined
  if (requested.length > 0) {
    for (const families of options) {
      const found = yield* searchEach(context, requested, families, former)
      if (found.ok) return choose(found.value)
      refusal ??= found.error
    }
    return err(refusal ?? { kind: "pool-exhausted", pool: requested.join(), wanted: ["ipv4", "ipv6"], free: ["ipv4"] })
  }

  reasons.push(...skipped)
  // The offers of pools that have only nodes' addresses come last. Such a pool is not asked again for one family, because the
  // Service would then get the node's address as its second one.
  const lastResorts = new Map<string | undefined, Offer>()
  for (const tier of [pinned, open]) {
    let lowestRank = Number.POSITIVE_INFINITY
    for (const families of options)
      for (const [rank, equals] of Map.groupBy(tier, getPriorityRank)) {
        if (rank > lowestRank) break
        const names = equals.map(({ name }) => name).filter((name) => !lastResorts.has(name))
        const { offers, refusals } = yield* search(context, names, families, former)
        for (const cause of refusals) {
          if (cause.kind !== "pool-exhausted") continue
          reasons.push({ kind: "pool-skipped", pool: cause.pool, cause })
          // Any host can answer ARP, so an answer must not push a Service into a pool of lower rank.
          if (cause.inUse?.kind === "answered") [refusal, lowestRank] = [cause, rank]
        }
        for (const offer of offers) {
          const node = offer.find(({ use }) => use?.kind === "host")
          if (node === undefined) return choose(offer)
          lastResorts.set(findPool(pools, [node.address])?.name, offer)
        }
      }
    if (refusal !== undefined) return err(refusal)
  }
  const [offer] = lastResorts.values()
  return offer ? choose(offer) : err({ kind: "none-available" })
}

/**
 * Adds an address of the other family to a single one, from its pool or a requested one. With `any-pool`, a Service that requests
 * none can use those of automatic assignment too. During a restore, a free address may be that of a Service that is yet to come.
 */
export function* addFreeAddresses(
  context: DecisionContext,
  addresses: readonly Ip[],
  scope: "own-pool" | "any-pool",
  former: readonly Ip[] = [],
): AllocationSteps<Result<readonly Ip[], AllocationRefusal>> {
  const { service, pools, hints } = context
  if (hints.restoreEndMs !== undefined) return err({ kind: "restore-running" })
  const requested = getRequestedPools(service).flatMap((name) => pools.get(name) ?? [])
  const ranked = scope === "any-pool" && getRequestedPool(service) === "" ? rankPools(service, pools) : undefined
  const names = [findPool(pools, addresses) ?? [], requested, ranked?.pinned ?? [], ranked?.open ?? []]
    .flat()
    .flatMap((pool) => (checkPoolAccess(pool, service) ? [] : pool.name))
  const found = yield* searchEach(context, [...new Set(names)], addresses.map(getOtherFamily), former)
  return found.ok ? ok([...addresses, ...accept(context, found.value)]) : found
}
