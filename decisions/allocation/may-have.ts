import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ParsedService } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import { prefixContains } from "../../protocols/prefix.ts"
import { barsReturn } from "./addresses-in-use.ts"
import { type AllocationRequest, buildAssignRequests, type PoolResponse } from "./allocation-table.ts"
import type { ClaimKind } from "./claim.ts"
import { checkPoolAccess, isEligible, isOffered } from "./compatibility.ts"
import type { DecisionContext } from "./outcome.ts"
import { findPool, findRange, groupByPool } from "./pool-index.ts"
import type { AllocationRefusal } from "./reasons.ts"
import {
  canUseTwoPools,
  getRequestedPool,
  getRequestedPools,
  isPoolRequestMet,
  parseCurrentAddresses,
} from "./request.ts"
import { isBesideReserved, isReservedFor } from "./reserved.ts"
import { joinRefusals } from "./wait-graph.ts"

/** An allocation decision as a generator. It yields each request for an address pool, and is resumed with the pool's response. */
export type AllocationSteps<Outcome> = Generator<AllocationRequest, Outcome, PoolResponse>

/** Why a Service wishes for an address. `held` and `additional` are wished for whichever pool it requests. */
export type WishKind = ClaimKind | "requested" | "held" | "additional"

type Facts = Pick<DecisionContext, "service" | "pools" | "hints">

/** Returns why the Service may not have these addresses, or undefined if it may. It changes no pool. */
export function* mayHave(
  context: DecisionContext,
  addresses: readonly Ip[],
  wish: WishKind,
): AllocationSteps<AllocationRefusal | undefined> {
  const { service, terms, pools } = context
  const refusal = checkRules(context, addresses, wish)
  if (refusal !== undefined) return refusal
  // The pools know who has, still shows or claims an address.
  const refusals: AllocationRefusal[] = []
  for (const request of buildAssignRequests(pools, { terms, addresses })) {
    const response = yield { ...request, dryRun: true, held: parseCurrentAddresses(service) }
    if (!response.ok) refusals.push(response.error)
  }
  return joinRefusals(refusals)
}

/** The part of `mayHave` that does not depend on other Services. */
export function checkRules(facts: Facts, addresses: readonly Ip[], wish: WishKind): AllocationRefusal | undefined {
  const { service, pools, hints } = facts
  const byPool = groupByPool(pools, addresses)
  if (byPool === undefined) return explainOutside(pools, addresses)
  // What the Service has, or had in a backup, stays its own if the pool is split or closed, or excludes it.
  const isOwn = (ip: Ip) =>
    isHeld(service, ip) || hasClaim(facts, "awaited", ip) || isReservedFor(service.key, ip, pools)
  if (byPool.size > 1 && !canUseTwoPools(service) && wish !== "displaced" && !addresses.some(isOwn))
    return { kind: "not-in-a-pool", addresses }

  for (const [pool, part] of byPool)
    for (const address of part) {
      const refusal = isReservedFor(service.key, address, pools)
        ? undefined
        : checkPoolAccess(pool, service, isOwn(address))
      if (refusal !== undefined) return refusal
      if (wish !== "held" && wish !== "additional" && !isInRequestedPool(facts, address))
        return { kind: "request-pool", addresses, pool: getRequestedPool(service) }
      // A weak claim gives only what the Service could get without it.
      const isWeak = (wish === "retained" || wish === "noted") && !isHeld(service, address)
      const isOpen = isEligible(pool, service) || isBesideReserved(service, address, pools)
      if (isWeak && !isOpen && !(wish === "noted" && isOffered(pool, service)))
        return { kind: "address-barred", text: `${address} is in no pool that the Service can use` }
      if (isHeld(service, address)) continue

      if (!isOwn(address) && pool.excluded?.some((prefix) => prefixContains(prefix, address)))
        return { kind: "address-excluded", address, pool: pool.name }
      const use = hints.knownUses?.get(address)
      if (use?.kind === "router") return { kind: "address-of-router", address, use: use.text }
      // The host that answers for an awaited or retained address may be the Service itself, in the old cluster.
      const isAnswered = use?.kind === "answered" || use?.kind === "api-server"
      const isBarred = wish === "awaited" || wish === "retained" ? barsReturn(use) : barsReturn(use) || isAnswered
      const isNamed = wish === "requested" || wish === "additional" || wish === "reserved"
      if (use !== undefined && (use.isAnnounced || (isBarred && !isNamed)))
        return { kind: "address-barred", text: use.text }
    }
  return undefined
}

/** Returns true unless the Service requests another pool. Its annotation proves that a renamed or split pool has met the request. */
export function isInRequestedPool(facts: Facts, address: Ip): boolean {
  const { service, pools } = facts
  const names = getRequestedPools(service)
  const pool = findPool(pools, [address])
  if (names.length === 0 || names.includes(pool?.name ?? "")) return true
  const isNoted = pool !== undefined && hasClaim(facts, "noted", address) && isOffered(pool, service)
  return isPoolRequestMet(service) && (isHeld(service, address) || hasClaim(facts, "awaited", address) || isNoted)
}

const isHeld = (service: ParsedService, address: Ip): boolean => service.ingress.some(({ ip }) => ip === address)

const hasClaim = ({ hints }: Facts, kind: ClaimKind, address: Ip): boolean =>
  hints.claims?.some((claim) => claim.kind === kind && claim.addresses.includes(address)) === true

function explainOutside(pools: ReadonlyMap<string, Pool>, addresses: readonly Ip[]): AllocationRefusal {
  const outside = addresses.filter((address) => findPool(pools, [address]) === undefined)
  const avoiding = outside.map((address) => findRange(pools, address)).find((pool) => pool !== undefined)
  return omitUndefined<AllocationRefusal>({ kind: "not-in-a-pool", addresses, avoidedBy: avoiding?.name })
}

/** Returns a Service's addresses by pool, if the pools' rules let it keep them. */
export const groupKept = (service: ParsedService, pools: ReadonlyMap<string, Pool>, addresses: readonly Ip[]) =>
  checkRules({ service: { ...service, ingress: addresses.map((ip) => ({ ip })) }, pools, hints: {} }, addresses, "held")
    ? undefined
    : groupByPool(pools, addresses)
