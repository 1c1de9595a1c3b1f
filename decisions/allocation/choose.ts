import { err, ok, type Result } from "../../common/result.ts"
import { type IpFamily, getIpFamily, type Ip } from "../../protocols/ip.ts"
import type { AddressCandidate } from "./address-candidate.ts"
import { barsReturn } from "./addresses-in-use.ts"
import {
  type AllocationSteps,
  assignAddresses,
  assignFallback,
  listFallbackCandidates,
  findPools,
  type AddressGrant,
  type GrantResult,
  assignFromPool,
  listOwned,
} from "./assign.ts"
import { checkPoolAccess, getPriorityRank, isEligible, rankPools } from "./compatibility.ts"
import {
  type FamilyOptions,
  getStackFamily,
  listFamilyOptions,
  pickFirstPerFamily,
  prefersDualStack,
} from "./families.ts"
import type { DecisionContext } from "./outcome.ts"
import { findPool, groupByPool } from "./pool-index.ts"
import type { AssignmentMethod, AllocationRefusal, StackFamily } from "./reasons.ts"
import { hasReservation, listProven, redeemPrevious, redeemReserved, waitsToShare } from "./redeem.ts"
import { isOwnPool, listSuccessors, needsRenumbering, rebase, resolveRequest } from "./renumber.ts"
import { getRequestedPool, getRequestedPools, parseCurrentAddresses } from "./request.ts"

type Choice = Result<AddressGrant & { readonly method: AssignmentMethod }, AllocationRefusal>

const withMethod = (method: AssignmentMethod, result: GrantResult): Choice =>
  result.ok ? ok({ ...result.value, method }) : result

/**
 * Chooses addresses for a Service that has none. In order of precedence: the requested addresses, reserved ones, the Service's
 * previous addresses if it can get all of them, addresses from the requested pool, addresses from any pool. In the last two cases,
 * retention only chooses among addresses that are equally good by MetalLB's rules.
 */
export function* chooseAddresses(context: DecisionContext): AllocationSteps<Choice> {
  return addRenumbering(context, yield* choose(context))
}

function* choose(context: DecisionContext): AllocationSteps<Choice> {
  const { service, pools } = context
  const family = getStackFamily(service.clusterIPs)
  if (!family.ok) return family
  const requested = resolveRequest(service, pools)
  if (!requested.ok) return requested
  if (requested.value.length > 0)
    return withMethod("requested-addresses", yield* assignRequested(context, family.value, requested.value))
  const names = getRequestedPools(service)
  const [refusal] = names.flatMap((name): AllocationRefusal | [] => {
    const pool = pools.get(name)
    return pool ? (checkPoolAccess(pool, service) ?? []) : { kind: "pool-unknown", pool: name }
  })
  if (refusal?.kind === "pool-unknown" && listProven(context).length === 0) return err(refusal)

  const options = listFamilyOptions(family.value, service)
  const redeemed = hasReservation(context, options) ? undefined : yield* redeemPrevious(context, options)
  if (redeemed !== undefined) return withMethod("previous-addresses", redeemed)
  const own = yield* findRestorable(context, options)
  if (hasReservation(context, options)) return withMethod("reserved", yield* redeemReserved(context, options, own))
  if (refusal !== undefined) return err(refusal)
  for (const reason of context.reasons)
    if (reason.kind === "not-restored" && typeof reason.cause !== "string" && waitsToShare(context, reason.cause))
      return err(reason.cause)

  const restored = yield* restoreAll(context, options, own)
  if (restored !== undefined) return restored
  if (names.length === 0) return yield* chooseFromAnyPool(context, options, own)
  return yield* chooseFromPools(context, names, options, own)
}

function* assignRequested(
  context: DecisionContext,
  family: StackFamily,
  addresses: readonly Ip[],
): AllocationSteps<GrantResult> {
  const { service, pools } = context
  const requestedFamily = getStackFamily(addresses)
  const isEnough =
    requestedFamily.ok && (requestedFamily.value === family || (family === "dual" && prefersDualStack(service)))
  if (!isEnough) return err({ kind: "request-family", addresses })
  const byPool = findPools(service, pools, addresses, listOwned(context))
  const names = getRequestedPools(service)
  const isProven = addresses.every((address) => listProven(context).includes(address))
  if (byPool.ok && names.length > 0 && !isProven && byPool.value.keys().some(({ name }) => !names.includes(name)))
    return err({ kind: "request-pool", addresses, pool: getRequestedPool(service) })
  return yield* assignAddresses(context, addresses)
}

/** Returns the addresses that the Service had, best first. Without retention, only a status that is being renumbered names any. */
const listPrevious = ({ service, pools, hints }: DecisionContext): readonly Ip[] => [
  ...new Set([
    ...(needsRenumbering(service, pools) ? parseCurrentAddresses(service) : []),
    ...(hints.claims ?? []).flatMap(({ addresses }) => addresses),
  ]),
]

/** Returns the previous addresses that the Service could get back. Each family has one, or a rebased one in each pool. */
function* findRestorable(context: DecisionContext, options: FamilyOptions): AllocationSteps<readonly Ip[]> {
  const { service, terms, pools, hints, reasons } = context
  const usable: Ip[] = []
  for (const previous of listPrevious(context)) {
    const family = getIpFamily(previous)
    if (!options[0]?.includes(family) || usable.map(getIpFamily).includes(family)) continue
    const successors = listSuccessors(service, previous, pools)
    for (const address of successors.length > 0 ? successors : [previous]) {
      const pool = findPool(pools, [address])
      const use = hints.knownUses?.get(address)
      let cause: string | AllocationRefusal | undefined = barsReturn(use) ? use?.text : undefined
      if (pool === undefined || !isEligible(pool, service))
        cause ??= `${address} is in no pool that the Service can use`
      else if (cause === undefined) {
        const response = yield { kind: "assign", pool: pool.name, terms, addresses: [address], dryRun: true }
        if (!response.ok) cause = response.error
      }
      if (cause === undefined) usable.push(address)
      // For an address that is still in the status, `keepAddresses` has given the reason.
      else if (!parseCurrentAddresses(service).includes(address)) reasons.push({ kind: "not-restored", address, cause })
    }
  }
  return usable
}

/**
 * Assigns all of the Service's previous addresses, even if a better pool has room. A rebased address counts only in a pool that the
 * Service had or requests. Otherwise, deleting one pool could move its Services into a worse one.
 */
function* restoreAll(
  context: DecisionContext,
  options: FamilyOptions,
  own: readonly Ip[],
): AllocationSteps<Choice | undefined> {
  const { service, pools } = context
  const previous = listPrevious(context)
  const addresses = pickFirstPerFamily(
    own.filter((address) => {
      const pool = findPool(pools, [address])
      if (pool === undefined || previous.some((other) => findPool(pools, [other]) === pool)) return true
      return isOwnPool(service, pool) || getRequestedPools(service).includes(pool.name)
    }),
  )
  const { length } = addresses
  if (length < pickFirstPerFamily(previous).length || !options.some((option) => option.length === length))
    return undefined
  const restored = yield* assignAddresses(context, addresses)
  return restored.ok ? withMethod("previous-addresses", restored) : undefined
}

/** Assigns the Service's previous addresses from one of these pools, and a free address of any other family beside them. */
function* restoreSome(
  context: DecisionContext,
  names: readonly string[],
  families: readonly IpFamily[],
  own: readonly Ip[],
): AllocationSteps<Choice | undefined> {
  const { terms, pools } = context
  const wanted = own.filter((address) => families.includes(getIpFamily(address)))
  for (const [{ name: pool }, keep] of groupByPool(pools, wanted) ?? []) {
    if (!names.includes(pool)) continue
    const missing = families.filter((family) => !keep.map(getIpFamily).includes(family))
    const response = yield missing.length > 0
      ? { kind: "take", pool, terms, families: missing, keep }
      : { kind: "assign", pool, terms, addresses: keep }
    if (response.ok) return ok({ addresses: response.value, pool, method: "previous-addresses" })
  }
  return undefined
}

/** Records for each renumbered address whether its host part was kept. */
function addRenumbering(context: DecisionContext, choice: Choice): Choice {
  const { pools, reasons } = context
  if (!choice.ok) return choice
  const previous = listPrevious(context)
  let { method } = choice.value
  for (const to of choice.value.addresses) {
    const from = previous.find((address) => getIpFamily(address) === getIpFamily(to))
    const pool = findPool(pools, [to])
    if (from === undefined || findPool(pools, [from]) !== undefined || previous.includes(to)) continue
    const rebased = pool && rebase(from, pool)
    if (rebased === to && pool?.replaced?.has(from)) reasons.push({ kind: "replaced", from, to })
    if (rebased === undefined || pool?.replaced?.has(from)) continue
    // The user chose a requested address, whatever its host part is.
    if (rebased === to || method !== "requested-addresses")
      reasons.push({ kind: "renumbered", from, to, isKept: rebased === to })
    if (rebased === to && method === "previous-addresses") method = "host-part"
  }
  return ok({ ...choice.value, method })
}

function* chooseFromPools(
  context: DecisionContext,
  names: readonly string[],
  options: FamilyOptions,
  own: readonly Ip[],
): AllocationSteps<Choice> {
  let firstRefusal: AllocationRefusal | undefined
  for (const families of options) {
    const keep = own.filter((address) => families.includes(getIpFamily(address))).slice(0, 1)
    const missing = families.filter((family) => !keep.map(getIpFamily).includes(family))
    const granted = yield* missing.length > 0
      ? assignFromPool(context, names, missing, keep)
      : assignAddresses(context, keep)
    if (granted.ok) return withMethod(keep.length > 0 ? "previous-addresses" : "requested-pool", granted)
    firstRefusal ??= granted.error
  }
  return err(
    firstRefusal ?? { kind: "pool-exhausted", pool: names.join(","), wanted: ["ipv4", "ipv6"], free: ["ipv4"] },
  )
}

/**
 * Assigns addresses to a Service that requests no pool. As in MetalLB, the pools that select the Service come before those that
 * are open to all. Within each list, both families count more than a pool's priority.
 */
function* chooseFromAnyPool(
  context: DecisionContext,
  options: FamilyOptions,
  own: readonly Ip[],
): AllocationSteps<Choice> {
  const { service, terms, pools, reasons } = context
  const { pinned, open, skipped } = rankPools(service, pools)
  reasons.push(...skipped)

  const getMethod = (pool: string) => (pinned.some(({ name }) => name === pool) ? "pool-selects-service" : "automatic")
  // The pools that could serve the Service only with the address of a host. They are not asked again for one family, because
  // the Service would then get that address as its second one.
  const lastResorts = new Map<string, readonly AddressCandidate[]>()
  const assignBest = function* (offers: readonly (readonly AddressCandidate[])[]) {
    const granted = yield* assignFallback(context, offers)
    return granted && withMethod(getMethod(granted.ok ? granted.value.pool : ""), granted)
  }

  for (const tier of [pinned, open]) {
    // Any host can answer ARP, so an answer must not push a Service into a pool of lower rank.
    let answered: { readonly rank: number; readonly refusal: AllocationRefusal } | undefined
    for (const families of options)
      for (const [rank, equals] of Map.groupBy(tier, getPriorityRank)) {
        if (answered !== undefined && rank > answered.rank) break
        const names = equals.map(({ name }) => name).filter((name) => !lastResorts.has(name))
        const restored = yield* restoreSome(context, names, families, own)
        if (restored !== undefined) return restored

        const offers: (readonly AddressCandidate[])[] = []
        for (const pool of names) {
          const response = yield { kind: "take", pool, terms, families, keep: [] }
          if (response.ok) return ok({ addresses: response.value, pool, method: getMethod(pool) })
          reasons.push({ kind: "pool-skipped", pool, cause: response.error })
          if (response.error.kind === "pool-exhausted" && response.error.inUse?.kind === "answered")
            answered = { rank, refusal: response.error }
          const offer = listFallbackCandidates(response.error)
          if (offer?.some(({ use }) => use?.kind === "host")) lastResorts.set(pool, offer)
          else if (offer !== undefined) offers.push(offer)
        }

        const granted = yield* assignBest(offers)
        if (granted !== undefined) return granted
      }
    if (answered !== undefined) return err(answered.refusal)
  }

  return (yield* assignBest([...lastResorts.values()].slice(0, 1))) ?? err({ kind: "none-available" })
}
