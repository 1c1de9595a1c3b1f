import { err, ok, type Result } from "../../common/result.ts"
import type { ServiceFacts } from "../../config/facts.ts"
import type { Pool } from "../../config/snapshot.ts"
import { type Family, familyOf, type Ip } from "../../protocols/ip.ts"
import {
  type Asking,
  assign,
  assignFallback,
  fallbacksOf,
  findPools,
  type Grant,
  type GrantResult,
  takeFrom,
} from "./assign.ts"
import { incompatibility, isAutoAssignable, priorityRank, tiersFor } from "./compatibility.ts"
import { firstOfEachFamily, otherFamily, stackFamilyOf } from "./families.ts"
import type { Course } from "./outcome.ts"
import { poolOf } from "./pool-index.ts"
import type { How, Refusal, StackFamily } from "./reasons.ts"
import { requestedAddresses, requestedPool, requestedPools, currentAddresses } from "./request.ts"
import type { Candidate } from "./reservations.ts"

type Choice = Result<Grant & { readonly how: How }, Refusal>
/** The combinations of families that a Service accepts, best first. */
type FamilyOptions = readonly (readonly Family[])[]

const chosenBy = (how: How, result: GrantResult): Choice => (result.ok ? ok({ ...result.value, how }) : result)

/**
 * Chooses addresses for a Service that has none. In order of precedence: the requested addresses, its retained
 * addresses, addresses from the requested pool, addresses from any pool.
 */
export function* choose(course: Course): Asking<Choice> {
  const { service, pools } = course
  const family = stackFamilyOf(service.clusterIPs)
  if (!family.ok) return family
  const requested = requestedAddresses(service)
  if (!requested.ok) return requested
  if (requested.value.length > 0)
    return chosenBy("requested-addresses", yield* assignRequested(course, family.value, requested.value))
  const names = requestedPools(service)
  for (const name of names) {
    const pool = pools.get(name)
    const refusal: Refusal | undefined = pool ? incompatibility(pool, service) : { kind: "pool-unknown", pool: name }
    if (refusal !== undefined) return err(refusal)
  }
  const options = familyOptions(family.value, service)
  const restored = yield* restore(course, names, options)
  if (restored !== undefined) return ok({ ...restored, how: "retained" })
  if (names.length === 0) return yield* chooseFromAnyPool(course, options)
  return chosenBy("requested-pool", yield* chooseFromPools(course, names, options))
}

function* assignRequested(course: Course, family: StackFamily, addresses: readonly Ip[]): Asking<GrantResult> {
  const { service, pools } = course
  const requestedFamily = stackFamilyOf(addresses)
  if (!requestedFamily.ok || requestedFamily.value !== family) return err({ kind: "request-family", addresses })
  const byPool = findPools(service, pools, addresses)
  const names = requestedPools(service)
  if (byPool.ok && names.length > 0 && byPool.value.keys().some(({ name }) => !names.includes(name)))
    return err({ kind: "request-pool", addresses, pool: requestedPool(service) })
  return yield* assign(course, addresses)
}

/** As in MetalLB, IPv4 comes first in a dual-stack assignment, regardless of `ipFamilies`. */
function familyOptions(family: StackFamily, { ipFamilyPolicy, ipFamilies }: ServiceFacts): FamilyOptions {
  if (family !== "dual") return [[family]]
  if (ipFamilyPolicy === "RequireDualStack") return [["ipv4", "ipv6"]]
  if (ipFamilyPolicy !== "PreferDualStack") return [] // The API server rejects such a Service.
  const primary: Family = ipFamilies[0] === "IPv6" ? "ipv6" : "ipv4"
  return [["ipv4", "ipv6"], [primary], [primary === "ipv4" ? "ipv6" : "ipv4"]]
}

/** Assigns the retained addresses, or at least one of them. Only pools that could serve a new Service like this one count. */
function* restore(course: Course, names: readonly string[], options: FamilyOptions): Asking<Grant | undefined> {
  const { service, pools, hints, because } = course
  const isEligible = (pool: Pool) => (names.length > 0 ? names.includes(pool.name) : isAutoAssignable(pool, service))
  const usable = firstOfEachFamily(
    (hints.retained ?? []).filter((address) => {
      if (!options[0]?.includes(familyOf(address))) return false
      const pool = poolOf(pools, [address])
      const use = hints.knownUses?.get(address)
      if (pool !== undefined && isEligible(pool) && use === undefined) return true
      // For a current address, an earlier reason already explains the loss.
      if (!currentAddresses(service).includes(address))
        because.push({ kind: "not-restored", address, cause: use ?? "in no pool that this Service can use" })
      return false
    }),
  )
  const both = usable.length === 2 ? yield* assign(course, usable) : undefined
  if (both?.ok) return both.value
  for (const address of usable) {
    const from = names.length > 0 ? names : [poolOf(pools, [address])?.name ?? ""]
    const granted = options.some((families) => families.length === 1)
      ? yield* assign(course, [address])
      : yield* takeFrom(course, from, [otherFamily(address)], [address])
    if (granted.ok) return granted.value
    because.push({ kind: "not-restored", address, cause: granted.error })
  }
  return undefined
}

function* chooseFromPools(course: Course, names: readonly string[], options: FamilyOptions): Asking<GrantResult> {
  let firstRefusal: Refusal | undefined
  // In a requested pool, MetalLB tries IPv4 before IPv6 regardless of the primary family.
  for (const families of options.toSorted((a, b) => b.length - a.length || (a.includes("ipv4") ? -1 : 1))) {
    const granted = yield* takeFrom(course, names, families)
    if (granted.ok) return granted
    firstRefusal ??= granted.error
  }
  return err(
    firstRefusal ?? { kind: "pool-exhausted", pool: names.join(","), wanted: ["ipv4", "ipv6"], free: ["ipv4"] },
  )
}

/**
 * Tries pinned pools, then unrestricted ones. Within a tier, a pool that offers all families wins regardless of its
 * priority. Retention never overrides this order: it only decides among pools of equal priority. An address with a
 * known use is the last resort across all pools.
 */
function* chooseFromAnyPool(course: Course, options: FamilyOptions): Asking<Choice> {
  const { service, terms, pools, because } = course
  const { pinned, open, passedOver } = tiersFor(service, pools)
  because.push(...passedOver)
  let lastResort: { readonly how: How; readonly offers: readonly (readonly Candidate[])[] } | undefined
  for (const [tier, how] of [
    [pinned, "pinned"],
    [open, "automatic"],
  ] as const)
    for (const families of options)
      for (const group of Map.groupBy(tier, priorityRank).values()) {
        const offers: (readonly Candidate[])[] = []
        for (const { name: pool } of group) {
          const response = yield { kind: "take", pool, terms, families, keep: [] }
          if (response.ok) return ok({ addresses: response.value, pool, how })
          because.push({ kind: "pool-passed-over", pool, because: response.error })
          offers.push(...fallbacksOf(response.error))
        }
        const unused = offers.filter((offer) => offer.every(({ knownUse }) => knownUse === undefined))
        const granted = yield* assignFallback(course, unused)
        if (granted !== undefined) return chosenBy(how, granted)
        if (offers.length > 0) lastResort ??= { how, offers }
      }
  const granted = yield* assignFallback(course, lastResort?.offers ?? [])
  return lastResort && granted ? chosenBy(lastResort.how, granted) : err({ kind: "none-available" })
}
