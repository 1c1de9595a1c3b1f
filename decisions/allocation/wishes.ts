import { err, ok } from "../../common/result.ts"
import { listAdditional, withMainOnly } from "../../config/additional-ips.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import { isBinding, type OwnClaim } from "./claim.ts"
import { checkPoolAccess } from "./compatibility.ts"
import { type FamilyOptions, getOtherFamily, hasSameAddresses, pickFirstPerFamily } from "./families.ts"
import { addFreeAddresses, type Choice, findFreeAddresses } from "./free-address.ts"
import { type AllocationSteps, isInRequestedPool, mayHave, type WishKind } from "./may-have.ts"
import type { DecisionContext } from "./outcome.ts"
import { findPool } from "./pool-index.ts"
import type { AllocationRefusal } from "./reasons.ts"
import { isOwnPool, listPrevious, listSuccessors } from "./renumber.ts"
import {
  getRequestedPool,
  getRequestedPools,
  isPoolRequestMet,
  parseCurrentAddresses,
  parseRequestedAddresses,
  requestsMove,
} from "./request.ts"
import { listReserved } from "./reserved.ts"
import { filterSlips } from "./slip.ts"
import { listBlockers } from "./wait-graph.ts"

/*
 * Which addresses a Service gets: the first of its wishes that it may have (`may-have.ts`).
 *
 * 1. The addresses that it requests. It then has no other wish, and if it requests a pool, none outside that pool.
 * 2. Its reserved, awaited, displaced and noted addresses (`claim.ts`).
 * 3. What it has.
 * 4. Its retained addresses.
 * 5. Free addresses (`free-address.ts`).
 *
 * If none is left, it is pending. But after a slip in its request, it keeps what it has, or had before a restore
 * (`findSlipAddresses`). It stays pending for a claim only while a restore lacks its pool, the address is being left, or its
 * sharer has to get it first (`waitsFor`). Of Services that wait only for each other's addresses, one lets go (`isSwap`).
 */

export interface Wishes {
  readonly options: FamilyOptions
  readonly requested: readonly Ip[]
  /** The main addresses in the status, if the Service may keep them apart from its request. */
  readonly held: readonly Ip[]
}

export function* grantFirstWish(context: DecisionContext, wishes: Wishes): AllocationSteps<Choice> {
  const { service, pools, hints, reasons } = context
  const { options, requested } = wishes
  const kept = listKept(context, wishes)
  if (requested.length > 0) return yield* grantRequest(context, wishes, kept)

  for (const claim of listClaims(context, options)) {
    const granted = yield* grantClaim(context, claim, options, kept)
    if (granted === undefined) continue
    if (granted.ok || waitsFor(context, claim, granted.error, kept)) return granted
    const mayClear = "blockers" in granted.error || granted.error.kind === "address-claimed"
    if (claim.kind === "reserved" || (kept.length > 0 && mayClear))
      reasons.push({ kind: "claim-unmet", addresses: claim.addresses, refusal: granted.error })
  }

  if (kept.length > 0) return ok({ addresses: kept })

  for (const name of getRequestedPools(service)) {
    const pool = pools.get(name)
    const refusal = pool ? checkPoolAccess(pool, service) : ({ kind: "pool-unknown", pool: name } as const)
    if (refusal !== undefined) return err(refusal)
  }

  const former = yield* findFormer(context, options)
  const whole = pickWhole(context, options, former)
  if (whole && !(yield* mayHave(context, whole, "retained")))
    return ok({ addresses: whole, method: "previous-addresses" })

  const [last] = hints.claims ?? []
  for (const reason of reasons)
    if (
      reason.kind === "not-restored" &&
      last?.addresses.includes(reason.address) &&
      waitsFor(context, last, reason.cause, [])
    )
      return err(reason.cause)

  // Without records, nobody knows which addresses the Services have that a restore has yet to create.
  if (hints.restoreEndMs !== undefined && hints.claims?.[0]?.kind === "noted") return err({ kind: "restore-running" })
  return yield* findFreeAddresses(context, options, former)
}

/** Returns what a Service keeps although no wish is met: what it has, or had before a restore, if its request looks like a slip. */
export function* findSlipAddresses(
  context: DecisionContext,
  wishes: Wishes,
  refusal: AllocationRefusal,
): AllocationSteps<readonly Ip[]> {
  const { service, pools, hints } = context
  const { options, requested } = wishes
  const held = wishes.held.length > 0 ? wishes.held : yield* findHeldPart(context, options)
  if (held.some((address) => address === hints.takenChoice)) return []
  // A Service that lists its address as an additional one is being renumbered, and hides nothing.
  if (held.some((address) => listAdditional(service).includes(address))) return held
  if (held.length > 0)
    return filterSlips(service, held, pools).filter((ip) => requested.includes(ip) || !isSwap(context, refusal))
  if (!requestsMove(service) && parseRequestedAddresses(service).ok) return []
  const claim = listClaims(context, options).find(({ kind }) => kind === "awaited" || kind === "displaced")
  const former = filterSlips(service, claim?.addresses ?? [], pools)
  return former.length > 0 && !(yield* mayHave(context, former, "held")) ? former : []
}

/** Returns the main address that a Service with a request may keep, although it lacks or loses that of the other family. */
function* findHeldPart(context: DecisionContext, [families = []]: FamilyOptions): AllocationSteps<readonly Ip[]> {
  const { service } = context
  const request = parseRequestedAddresses(service)
  if (request.ok && request.value.length === 0 && getRequestedPool(service) === "") return []
  const usable: Ip[] = []
  for (const address of parseCurrentAddresses(withMainOnly(service)))
    if (families.includes(getIpFamily(address)) && !(yield* mayHave(context, [address], "held"))) usable.push(address)
  return usable
}

/** Returns the held addresses if they are still wanted. */
function listKept(context: DecisionContext, { held, requested }: Wishes): readonly Ip[] {
  const { service, pools, hints, reasons } = context
  const outside = held.find((address) => !isInRequestedPool(context, address))
  if (outside !== undefined) {
    const current = findPool(pools, [outside])?.name ?? ""
    reasons.push({ kind: "other-pool-requested", pool: getRequestedPool(service), current })
  } else if (held.length > 0 && requested.length > 0 && !hasSameAddresses(requested, held))
    reasons.push({ kind: "other-addresses-requested", addresses: requested, current: held })
  else if (hints.takenChoice !== undefined && requested.length === 0 && held.includes(hints.takenChoice))
    reasons.push({ kind: "choice-taken", address: hints.takenChoice })
  else return held
  return []
}

function* grantRequest(context: DecisionContext, wishes: Wishes, kept: readonly Ip[]): AllocationSteps<Choice> {
  const { options, requested: addresses } = wishes
  if (kept.length > 0) return ok({ addresses: kept })
  if (!options.some((option) => hasSameAddresses(option, addresses.map(getIpFamily))))
    return err({ kind: "request-family", addresses })
  // A restored Service whose note does not name these addresses may have been pending for them.
  const { restoreEndMs, claims: [note] = [] } = context.hints
  if (restoreEndMs !== undefined && note?.kind === "noted" && !addresses.every((ip) => note.addresses.includes(ip)))
    return err({ kind: "restore-running" })
  const refusal = yield* mayHave(context, addresses, "requested")
  return refusal ? err(refusal) : ok({ addresses, method: "requested-addresses" })
}

/** Lists the claims of the second wish, strongest first, each with the addresses that could be the main ones. */
function listClaims(context: DecisionContext, [families = []]: FamilyOptions): readonly OwnClaim[] {
  const { service, pools, hints } = context
  const reserved = listReserved(service.key, pools).filter((address) => isInRequestedPool(context, address))
  const isMain = (ip: Ip) => families.includes(getIpFamily(ip)) && !listAdditional(service).includes(ip)
  // An awaited Service that has an address is back, and its record was out of date.
  const isBack = parseCurrentAddresses(service).length > 0
  return [{ kind: "reserved", addresses: reserved } as const, ...(hints.claims ?? [])]
    .map((claim) => ({ ...claim, addresses: pickFirstPerFamily(claim.addresses.filter(isMain)) }))
    .filter(({ kind, addresses }) => addresses.length > 0 && kind !== "retained" && !(kind === "awaited" && isBack))
}

/** Completes a claim with addresses of the other family, and checks it. Undefined if it is met, or does not fit the families. */
function* grantClaim(
  context: DecisionContext,
  claim: OwnClaim,
  options: FamilyOptions,
  kept: readonly Ip[],
): AllocationSteps<Choice | undefined> {
  const { service, pools } = context
  const [families = []] = options
  const isReserved = claim.kind === "reserved"
  const isPartial = isReserved && kept.length === 0 && claim.addresses.length < families.length
  const lacking = claim.addresses.map(getOtherFamily)
  for (const one of kept.length > 0 ? [] : isPartial ? listClaims(context, [lacking]) : [claim]) {
    const missing = findAwaitedAddress(context, one)
    if (missing !== undefined) return err({ kind: "pool-awaited", address: missing, isNoted: one.kind === "noted" })
  }

  const settled = kept.filter((address) => listReserved(service.key, pools).includes(address))
  const others = isPartial ? yield* findFormer(context, options) : kept
  // The speakers elect a node by the first address, so the order must stay.
  const order = [...kept.map(getIpFamily), ...(isReserved ? families : claim.addresses.map(getIpFamily))]
  const addresses = pickFirstPerFamily([...settled, ...claim.addresses, ...others]).toSorted(
    (a, b) => order.indexOf(getIpFamily(a)) - order.indexOf(getIpFamily(b)),
  )
  const isEnough = options.some(({ length }) => length === addresses.length)
  if (hasSameAddresses(addresses, kept) || (!isEnough && !isReserved)) return undefined

  const refusal = yield* mayHave(context, addresses, claim.kind)
  if (refusal !== undefined) return err(refusal)
  const complete = isEnough ? ok(addresses) : yield* addFreeAddresses(context, addresses, "any-pool")
  return complete.ok
    ? ok({ addresses: complete.value, method: isReserved ? "reserved" : "previous-addresses" })
    : complete
}

/** Returns an address whose pool the Service waits for. A restore may create the pool, or the Namespace's labels, later. */
function findAwaitedAddress({ service, pools }: DecisionContext, claim: OwnClaim): Ip | undefined {
  const mayWantOther = getRequestedPools(service).length > 0 && !isPoolRequestMet(service)
  if (claim.waitsUntilMs === undefined || mayWantOther) return undefined
  return claim.addresses.find((address) => {
    const pool = findPool(pools, [address])
    if (pool === undefined) return listSuccessors(service, address, pools).length === 0
    const refusal = checkPoolAccess(pool, service, isBinding(claim))
    return refusal?.kind === "pool-incompatible" && refusal.cause === "namespace"
  })
}

/** Returns true if the Service stays pending for a claim that it cannot have yet, and does not go on to its next wish. */
function waitsFor(context: DecisionContext, claim: OwnClaim, refusal: AllocationRefusal, kept: readonly Ip[]): boolean {
  const { terms, hints } = context
  if (isBinding(claim) && isSwap(context, refusal)) return true
  if (kept.length > 0) return false
  const blockers = listBlockers(refusal)
  if (blockers.length > 0) return isBinding(claim) && blockers.every((key) => hints.leaving?.includes(key))
  // It may have shared the address with the stronger claim's Service. A reservation has no end, so it is not worth a wait of its own.
  if (refusal.kind === "address-claimed")
    return terms.sharing !== "" && (refusal.claim.kind !== "reserved" || claim.waitsUntilMs !== undefined)
  return refusal.kind === "pool-awaited" || refusal.kind === "restore-running"
}

/** Returns true if all that have the wished address wait for this Service's own. One of them has to let go first. */
function isSwap({ hints }: DecisionContext, refusal: AllocationRefusal): boolean {
  const blockers = listBlockers(refusal)
  return blockers.length > 0 && blockers.every((key) => hints.waiters?.has(key))
}

/** Returns the former addresses that the Service may have again. Each family has one, or a rebased one in each pool. */
export function* findFormer(context: DecisionContext, [families = []]: FamilyOptions): AllocationSteps<readonly Ip[]> {
  const { service, pools, hints, reasons } = context
  const usable: Ip[] = []
  for (const previous of listPrevious(context)) {
    const family = getIpFamily(previous)
    if (!families.includes(family) || usable.map(getIpFamily).includes(family)) continue
    const { kind } = hints.claims?.find(({ addresses }) => addresses.includes(previous)) ?? {}
    const successors = listSuccessors(service, previous, pools)
    for (const address of successors.length > 0 ? successors : [previous]) {
      const wish: WishKind = kind === "noted" || (kind === "awaited" && address === previous) ? kind : "retained"
      const cause = yield* mayHave(context, [address], wish)
      if (cause === undefined) usable.push(address)
      // For an address that is still in the status, the reason has been given.
      else if (!parseCurrentAddresses(service).includes(address)) reasons.push({ kind: "not-restored", address, cause })
    }
  }
  return usable
}

/**
 * Returns the former addresses if they are all that the Service had, so that it gets them even if a better pool has room. A rebased
 * address counts only in a pool that the Service had or requests. Otherwise, deleting one pool could move its Services into a worse one.
 */
function pickWhole(context: DecisionContext, options: FamilyOptions, former: readonly Ip[]): readonly Ip[] | undefined {
  const { service, pools } = context
  const previous = listPrevious(context)
  const whole = pickFirstPerFamily(
    former.filter((address) => {
      const pool = findPool(pools, [address])
      if (pool === undefined || previous.some((other) => findPool(pools, [other]) === pool)) return true
      return isOwnPool(service, pool) || getRequestedPools(service).includes(pool.name)
    }),
  )
  const isWhole = whole.length >= pickFirstPerFamily(previous).length
  return isWhole && options.some(({ length }) => length === whole.length) ? whole : undefined
}
