import { err, ok, type Result } from "../../common/result.ts"
import type { ParsedService } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import { type IpFamily, getIpFamily, type Ip } from "../../protocols/ip.ts"
import type { AddressCandidate } from "./address-candidate.ts"
import {
  type AllocationSteps,
  assignAddresses,
  assignFallback,
  listFallbackCandidates,
  findPools,
  type AddressGrant,
  type GrantResult,
  assignFromPool,
} from "./assign.ts"
import { checkPoolAccess, getPriorityRank, isAutoAssignable, rankPools } from "./compatibility.ts"
import { getStackFamily } from "./families.ts"
import type { DecisionContext } from "./outcome.ts"
import { findPool } from "./pool-index.ts"
import type { AssignmentMethod, AllocationRefusal, StackFamily } from "./reasons.ts"
import { parseRequestedAddresses, getRequestedPool, getRequestedPools, parseCurrentAddresses } from "./request.ts"

type Choice = Result<AddressGrant & { readonly method: AssignmentMethod }, AllocationRefusal>
/** The combinations of IP families that a Service accepts, best first. */
type FamilyOptions = readonly (readonly IpFamily[])[]

const withMethod = (method: AssignmentMethod, result: GrantResult): Choice =>
  result.ok ? ok({ ...result.value, method }) : result

/**
 * Chooses addresses for a Service that has none. In order of precedence: the requested addresses, the Service's previous
 * addresses if it can get all of them, addresses from the requested pool, addresses from any pool. In the last two cases,
 * retention only chooses among addresses that are equally good by MetalLB's rules.
 */
export function* chooseAddresses(context: DecisionContext): AllocationSteps<Choice> {
  const { service, pools } = context
  const family = getStackFamily(service.clusterIPs)
  if (!family.ok) return family
  const requested = parseRequestedAddresses(service)
  if (!requested.ok) return requested
  if (requested.value.length > 0)
    return withMethod("requested-addresses", yield* assignRequested(context, family.value, requested.value))
  const names = getRequestedPools(service)
  for (const name of names) {
    const pool = pools.get(name)
    const refusal: AllocationRefusal | undefined = pool
      ? checkPoolAccess(pool, service)
      : { kind: "pool-unknown", pool: name }
    if (refusal !== undefined) return err(refusal)
  }
  const options = listFamilyOptions(family.value, service)
  const own = yield* findRestorable(context, names, options)
  const retainedFamilies = new Set(context.hints.retained?.map(getIpFamily))
  const isComplete = own.length === retainedFamilies.size && options.some(({ length }) => length === own.length)
  const restored = isComplete ? yield* assignAddresses(context, own) : undefined
  if (restored?.ok) return withMethod("previous-addresses", restored)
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
  if (!requestedFamily.ok || requestedFamily.value !== family) return err({ kind: "request-family", addresses })
  const byPool = findPools(service, pools, addresses)
  const names = getRequestedPools(service)
  if (byPool.ok && names.length > 0 && byPool.value.keys().some(({ name }) => !names.includes(name)))
    return err({ kind: "request-pool", addresses, pool: getRequestedPool(service) })
  return yield* assignAddresses(context, addresses)
}

/**
 * Returns the combinations of IP families that a Service accepts, best first. As in MetalLB, IPv4 comes first in a dual-stack
 * assignment, regardless of `ipFamilies`.
 */
function listFamilyOptions(family: StackFamily, { ipFamilyPolicy, ipFamilies }: ParsedService): FamilyOptions {
  if (family !== "dual") return [[family]]
  if (ipFamilyPolicy === "RequireDualStack") return [["ipv4", "ipv6"]]
  // This case cannot occur: the API server never gives a SingleStack Service cluster IPs of both families.
  if (ipFamilyPolicy !== "PreferDualStack") return []
  const primary: IpFamily = ipFamilies[0] === "IPv6" ? "ipv6" : "ipv4"
  return [["ipv4", "ipv6"], [primary], [primary === "ipv4" ? "ipv6" : "ipv4"]]
}

/** Returns the Service's previous addresses that it could get back, at most one for each family. */
function* findRestorable(
  context: DecisionContext,
  names: readonly string[],
  options: FamilyOptions,
): AllocationSteps<readonly Ip[]> {
  const { service, terms, pools, hints, reasons } = context
  const isEligible = (pool: Pool) => (names.length > 0 ? names.includes(pool.name) : isAutoAssignable(pool, service))
  const usable: Ip[] = []
  for (const address of hints.retained ?? []) {
    const family = getIpFamily(address)
    if (!options[0]?.includes(family) || usable.map(getIpFamily).includes(family)) continue
    const pool = findPool(pools, [address])
    const use = hints.knownUses?.get(address)
    let cause: string | AllocationRefusal | undefined = use?.kind === "external-ip" ? undefined : use?.text
    if (pool === undefined || !isEligible(pool)) cause ??= `${address} is in no pool that the Service can use`
    else if (cause === undefined) {
      const response = yield { kind: "assign", pool: pool.name, terms, addresses: [address], dryRun: true }
      if (!response.ok) cause = response.error
    }
    if (cause === undefined) usable.push(address)
    // For an address that is still in the status, `keepAddresses` has given the reason.
    else if (!parseCurrentAddresses(service).includes(address)) reasons.push({ kind: "not-restored", address, cause })
  }
  return usable
}

/** Assigns one of the Service's previous addresses from these pools, and a free address of any other family beside it. */
function* restoreOne(
  context: DecisionContext,
  names: readonly string[],
  families: readonly IpFamily[],
  own: readonly Ip[],
): AllocationSteps<Choice | undefined> {
  const { terms, pools } = context
  for (const address of own) {
    const pool = findPool(pools, [address])?.name ?? ""
    const missing = families.filter((family) => family !== getIpFamily(address))
    if (!names.includes(pool) || missing.length === families.length) continue
    const response = yield { kind: "take", pool, terms, families: missing, keep: [address] }
    if (response.ok) return ok({ addresses: response.value, pool, method: "previous-addresses" })
  }
  return undefined
}

function* chooseFromPools(
  context: DecisionContext,
  names: readonly string[],
  options: FamilyOptions,
  own: readonly Ip[],
): AllocationSteps<Choice> {
  let firstRefusal: AllocationRefusal | undefined
  // For a requested pool, MetalLB tries dual-stack, IPv4 and IPv6 in this order, even if the Service lists IPv6 first.
  for (const families of options.toSorted((a, b) => b.length - a.length || (a.includes("ipv4") ? -1 : 1))) {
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
  for (const tier of [pinned, open])
    for (const families of options)
      for (const equals of Map.groupBy(tier, getPriorityRank).values()) {
        const names = equals.map(({ name }) => name).filter((name) => !lastResorts.has(name))
        const restored = yield* restoreOne(context, names, families, own)
        if (restored !== undefined) return restored
        const offers: (readonly AddressCandidate[])[] = []
        for (const pool of names) {
          const response = yield { kind: "take", pool, terms, families, keep: [] }
          if (response.ok) return ok({ addresses: response.value, pool, method: getMethod(pool) })
          reasons.push({ kind: "pool-skipped", pool, cause: response.error })
          const offer = listFallbackCandidates(response.error)
          if (offer?.some(({ use }) => use?.kind === "host")) lastResorts.set(pool, offer)
          else if (offer !== undefined) offers.push(offer)
        }
        const granted = yield* assignBest(offers)
        if (granted !== undefined) return granted
      }
  return (yield* assignBest([...lastResorts.values()].slice(0, 1))) ?? err({ kind: "none-available" })
}
