import { err, ok, type Result } from "../../common/result.ts"
import type { ServiceFacts } from "../../config/facts.ts"
import type { Pool } from "../../config/snapshot.ts"
import { type IpFamily, type Ip, getIpFamily } from "../../protocols/ip.ts"
import { type UnassignedPoolAddress, compareAddressesForAllocation } from "./address-candidate.ts"
import type { AllocationRequest, PoolAllocationResponse } from "./allocation-table.ts"
import { checkPoolAccess } from "./compatibility.ts"
import type { AllocationContext } from "./outcome.ts"
import { groupByPool } from "./pool-index.ts"
import type { AddressAllocationError } from "./reasons.ts"
import { canTakeAddressesFromTwoPools, parseCurrentAddresses } from "./request.ts"

/** An allocation decision as a generator. It yields each request for an address pool, and is resumed with the pool's response. */
export type AddressAllocationCoroutine<T> = Generator<AllocationRequest, T, PoolAllocationResponse>

/** Addresses that a Service was granted. `pool` is the pool's name, or two names separated by a comma. */
export interface GrantedAddresses {
  readonly addresses: readonly Ip[]
  readonly pool: string
}

/** The granted addresses, or the reason for the refusal. */
export type AddressGrantResult = Result<GrantedAddresses, AddressAllocationError>

/** Groups addresses by pool. Fails if an address is in no pool, or if the Service may not use these pools. */
export function groupByPermittedPool(
  service: ServiceFacts,
  pools: ReadonlyMap<string, Pool>,
  addresses: readonly Ip[],
): Result<ReadonlyMap<Pool, readonly Ip[]>, AddressAllocationError> {
  const byPool = groupByPool(pools, addresses)
  if (byPool === undefined || (byPool.size > 1 && !canTakeAddressesFromTwoPools(service)))
    return err({ kind: "not-in-a-pool", addresses })
  for (const pool of byPool.keys()) {
    const refusal = checkPoolAccess(pool, service)
    if (refusal !== undefined) return err(refusal)
  }
  return ok(byPool)
}

/** Assigns exactly these addresses: all of them, or none. */
export function* assignSpecificAddresses(
  { service, terms, pools }: AllocationContext,
  addresses: readonly Ip[],
): AddressAllocationCoroutine<AddressGrantResult> {
  const byPool = groupByPermittedPool(service, pools, addresses)
  if (!byPool.ok) return byPool
  const parts = [...byPool.value].map(
    ([{ name }, own]) => ({ kind: "assign", pool: name, terms, addresses: own }) as const,
  )
  const [first, second] = parts
  // With two pools, ask the second in a dry run first, so that a refusal does not require undoing the first assignment.
  const requests =
    first === undefined || second === undefined
      ? parts
      : [
          { ...second, dryRun: true },
          { ...first, otherPool: second.pool },
          { ...second, otherPool: first.pool },
        ]
  for (const request of requests) {
    const response = yield request
    if (!response.ok) return response
  }
  return ok({ addresses, pool: parts.map(({ pool }) => pool).join(",") })
}

/** Returns the reserved addresses that an exhausted pool offers as a last resort, as input for `assignReservedAddressesAsLastResort`. */
export const listFallbackAddressChoices = (
  refusal: AddressAllocationError,
): readonly (readonly UnassignedPoolAddress[])[] =>
  refusal.kind === "pool-exhausted" && refusal.fallback !== undefined ? [refusal.fallback] : []

/**
 * Assigns reserved addresses (retained for a Service or used elsewhere) when no free address is left. Each offer has one address
 * per IP family. Offers are ranked by their least suitable address (see `compareAddressesForAllocation`), and the best offer is
 * assigned. The Service also keeps the addresses in `keep`. Returns undefined if `offers` is empty.
 */
export function* assignReservedAddressesAsLastResort(
  context: AllocationContext,
  offers: readonly (readonly UnassignedPoolAddress[])[],
  keep: readonly Ip[] = [],
): AddressAllocationCoroutine<AddressGrantResult | undefined> {
  const { key } = context.service
  const findWorst = (offer: readonly UnassignedPoolAddress[]) =>
    offer.toSorted((a, b) => compareAddressesForAllocation(key, a, b)).at(-1) ?? {}
  const [best] = offers.toSorted((a, b) => compareAddressesForAllocation(key, findWorst(a), findWorst(b)))
  if (best === undefined) return undefined
  const granted = yield* assignSpecificAddresses(context, [...keep, ...best.map(({ address }) => address)])
  for (const { address, retention, knownUse } of granted.ok ? best : []) {
    if (knownUse !== undefined) context.reasons.push({ kind: "address-in-use", address, use: knownUse })
    if (retention !== undefined && retention.service !== key)
      context.reasons.push({ kind: "retention-overridden", address, service: retention.service })
  }
  return granted
}

/**
 * Assigns one address of each IP family from the named pools. The Service also keeps the addresses in `keep`. An address that is
 * retained for a Service or used elsewhere is assigned only if the pools have no free one.
 */
export function* assignFromPool(
  context: AllocationContext,
  names: readonly string[],
  families: readonly IpFamily[],
  keep: readonly Ip[] = [],
): AddressAllocationCoroutine<AddressGrantResult> {
  const { terms } = context
  const [only] = names
  if (only !== undefined && names.length === 1) {
    const response = yield { kind: "take", pool: only, terms, families, keep }
    if (response.ok) return ok({ addresses: response.value, pool: only })
    return (
      (yield* assignReservedAddressesAsLastResort(context, listFallbackAddressChoices(response.error), keep)) ??
      response
    )
  }
  const offer: UnassignedPoolAddress[] = []
  for (const family of families) {
    const candidates: UnassignedPoolAddress[] = []
    for (const pool of names) {
      const response = yield { kind: "take", pool, terms, families: [family], keep: [], dryRun: true }
      if (response.ok) {
        candidates.push(...response.value.map((address) => ({ address })))
        break
      }
      candidates.push(...listFallbackAddressChoices(response.error).flat())
    }
    offer.push(...candidates.sort((a, b) => compareAddressesForAllocation(terms.key, a, b)).slice(0, 1))
  }
  const granted = yield* assignReservedAddressesAsLastResort(
    context,
    offer.length === families.length ? [offer] : [],
    keep,
  )
  const free = offer.map(({ address }) => getIpFamily(address))
  return granted ?? err({ kind: "pool-exhausted", pool: names.join(","), wanted: families, free })
}

/**
 * Runs an allocation of new addresses, and makes the pools enforce their annotations `troupe.dev/exclude` and
 * `troupe.dev/probe-before-assign`. If an address must be probed first, the allocation stops instead of trying another pool.
 */
export function* withAddressConflictChecks<T>(
  { service, pools, hints }: AllocationContext,
  steps: AddressAllocationCoroutine<Result<T, AddressAllocationError>>,
): AddressAllocationCoroutine<Result<T, AddressAllocationError>> {
  let step = steps.next()
  while (step.done !== true) {
    let request = step.value
    if (request.kind !== "release") {
      const { excluded, probeBeforeAssign = false } = pools.get(request.pool) ?? {}
      if (excluded !== undefined || probeBeforeAssign) {
        const requireProbe = probeBeforeAssign && hints.probing === "required"
        request = { ...request, checkNew: { except: parseCurrentAddresses(service), requireProbe } }
      }
    }
    const response = yield request
    if (!response.ok && response.error.kind === "probe-pending") return response
    step = steps.next(response)
  }
  return step.value
}
