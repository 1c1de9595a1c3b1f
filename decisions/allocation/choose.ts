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
import { checkPoolAccess, isAutoAssignable, rankPools } from "./compatibility.ts"
import { pickFirstPerFamily, getOtherFamily, getStackFamily } from "./families.ts"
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
 * addresses, addresses from the requested pool, addresses from any pool.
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
  const restored = yield* restoreRetained(context, names, options)
  if (restored !== undefined) return ok({ ...restored, method: "previous-addresses" })
  if (names.length === 0) return yield* chooseFromAnyPool(context, options)
  return withMethod("requested-pool", yield* chooseFromPools(context, names, options))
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

/** Gives a Service its former addresses back, if possible. Returns undefined if none of them can be assigned. */
function* restoreRetained(
  context: DecisionContext,
  names: readonly string[],
  options: FamilyOptions,
): AllocationSteps<AddressGrant | undefined> {
  const { service, pools, hints, reasons } = context
  // If the Service requests pools, only those qualify.
  // Otherwise, any pool that can auto-assign to the Service qualifies.
  const isEligible = (pool: Pool) => (names.length > 0 ? names.includes(pool.name) : isAutoAssignable(pool, service))
  const usable = pickFirstPerFamily(
    (hints.retained ?? []).filter((address) => {
      if (!options[0]?.includes(getIpFamily(address))) return false
      const pool = findPool(pools, [address])
      const use = hints.knownUses?.get(address)
      if (pool !== undefined && isEligible(pool) && use === undefined) return true
      // Record why the Service cannot get its former address back, unless the address is still in its status.
      // In that case, the earlier attempt to keep the Service's current addresses has already recorded a reason.
      if (!parseCurrentAddresses(service).includes(address))
        reasons.push({
          kind: "not-restored",
          address,
          cause: use ?? `${address} is in no pool that the Service can use`,
        })
      return false
    }),
  )
  const both = usable.length === 2 ? yield* assignAddresses(context, usable) : undefined
  if (both?.ok) return both.value
  for (const address of usable) {
    const from = names.length > 0 ? names : [findPool(pools, [address])?.name ?? ""]
    const granted = options.some((families) => families.length === 1)
      ? yield* assignAddresses(context, [address])
      : yield* assignFromPool(context, from, [getOtherFamily(address)], [address])
    if (granted.ok) return granted.value
    reasons.push({ kind: "not-restored", address, cause: granted.error })
  }
  return undefined
}

function* chooseFromPools(
  context: DecisionContext,
  names: readonly string[],
  options: FamilyOptions,
): AllocationSteps<GrantResult> {
  let firstRefusal: AllocationRefusal | undefined
  // Try dual-stack first, then IPv4, then IPv6.
  // For a requested pool, MetalLB uses this order even if the Service lists IPv6 first.
  for (const families of options.toSorted((a, b) => b.length - a.length || (a.includes("ipv4") ? -1 : 1))) {
    const granted = yield* assignFromPool(context, names, families)
    if (granted.ok) return granted
    firstRefusal ??= granted.error
  }
  return err(
    firstRefusal ?? { kind: "pool-exhausted", pool: names.join(","), wanted: ["ipv4", "ipv6"], free: ["ipv4"] },
  )
}

/**
 * Assigns addresses to a Service that requests no pool. Tries the pools whose `serviceAllocation` selects the Service
 * first, and then the pools that are open to all Services.
 */
function* chooseFromAnyPool(context: DecisionContext, options: FamilyOptions): AllocationSteps<Choice> {
  const { service, terms, pools, reasons } = context
  const { pinned, open, skipped } = rankPools(service, pools)
  reasons.push(...skipped)
  const offers = new Map<string, { addresses: readonly AddressCandidate[]; families: readonly IpFamily[] }>()
  let acceptable = options
  // Try the pools that select this Service (`pinned`) before the pools that are open to all Services.
  // In each list, try every pool for both IP families before settling for one family.
  for (const tier of [pinned, open])
    for (const families of options)
      for (const { name: pool } of tier) {
        // Skip ruled-out IP families, and any pool that has already offered a reserved or conflicting address.
        // A request for one IP family instead of two might get a free address from such a pool.
        // But the dual-stack Service would then get its second address from the same pool, so nothing would be gained.
        if (!acceptable.includes(families) || offers.has(pool)) continue
        const response = yield { kind: "take", pool, terms, families, keep: [] }
        if (response.ok)
          return ok({ addresses: response.value, pool, method: tier === pinned ? "pool-selects-service" : "automatic" })
        reasons.push({ kind: "pool-skipped", pool, cause: response.error })
        const addresses = listFallbackCandidates(response.error)
        if (addresses === undefined) continue
        offers.set(pool, { addresses, families })
        // If the offered addresses have no known conflict (such as being a node's IP), stop trying worse IP family
        // options. An offered address may still be reserved for its former Service. But taking that address is better
        // than giving a dual-stack Service only one IP family.
        if (addresses.every(({ knownUse }) => knownUse === undefined))
          acceptable = options.slice(0, options.indexOf(families) + 1)
      }
  const usable = [...offers.values()].filter(({ families }) => acceptable.includes(families))
  const candidates = usable.map(({ addresses }) => addresses)
  const granted = yield* assignFallback(context, candidates)
  if (granted === undefined) return err({ kind: "none-available" })
  const isPinned = granted.ok && pinned.some(({ name }) => name === granted.value.pool)
  return withMethod(isPinned ? "pool-selects-service" : "automatic", granted)
}
