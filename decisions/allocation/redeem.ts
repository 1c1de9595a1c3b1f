import { err } from "../../common/result.ts"
import { listAdditional, splitAddresses } from "../../config/additional-ips.ts"
import { getIpFamily, type Ip, type IpFamily } from "../../protocols/ip.ts"
import { barsReturn } from "./addresses-in-use.ts"
import { type AllocationSteps, assignAddresses, assignFromPool, type GrantResult, listOwned } from "./assign.ts"
import { isBinding, type OwnClaim } from "./claim.ts"
import { checkPoolAccess, rankPools } from "./compatibility.ts"
import { type FamilyOptions, hasSameAddresses, pickFirstPerFamily } from "./families.ts"
import type { DecisionContext } from "./outcome.ts"
import { findPool } from "./pool-index.ts"
import type { AllocationRefusal } from "./reasons.ts"
import { listSuccessors } from "./renumber.ts"
import { getRequestedPools, isPoolRequestMet } from "./request.ts"
import { listReserved } from "./reserved.ts"

/* A Service that requests no address gets those that it has a claim on (`claim.ts`), however the pools rank. */

/** Returns true unless the Service's owner has asked for another pool, or the Service lacks the address's family. */
function isWanted(context: DecisionContext, families: readonly IpFamily[], address: Ip): boolean {
  const { service, pools } = context
  const names = getRequestedPools(service)
  const isRequested = names.length === 0 || names.includes(findPool(pools, [address])?.name ?? "")
  return (isRequested || listProven(context).includes(address)) && families.includes(getIpFamily(address))
}

/**
 * Returns the previous addresses of a restored Service whose annotations show that these met its request for a pool. They still do
 * if that pool was renamed or split. Without this proof, the owner may have asked for another pool since the backup.
 */
export function listProven({ service, hints }: DecisionContext): readonly Ip[] {
  const [claim] = hints.claims ?? []
  return (claim?.kind === "awaited" || claim?.kind === "noted") && isPoolRequestMet(service) ? claim.addresses : []
}

const listWantedReserved = (context: DecisionContext, families: readonly IpFamily[]): readonly Ip[] =>
  listReserved(context.service.key, context.pools).filter(
    (address) => isWanted(context, families, address) && !listAdditional(context.service).includes(address),
  )

/**
 * Returns the addresses that a Service should move to from `current`: those that are reserved for it, and those from which it was
 * displaced, once their range is back. Undefined if there are none.
 */
export function findBetterAddresses(
  context: DecisionContext,
  families: readonly IpFamily[],
  current: readonly Ip[],
): readonly Ip[] | undefined {
  const displaced = splitAddresses(context.hints.claims?.find(({ kind }) => kind === "displaced")?.addresses ?? []).main
  const isBack = displaced.every(
    (address) => findPool(context.pools, [address]) && isWanted(context, families, address),
  )
  const best = pickFirstPerFamily([...listWantedReserved(context, families), ...(isBack ? displaced : []), ...current])
  if (hasSameAddresses(best, current)) return undefined
  // The status keeps its order of families.
  const order = [...current.map(getIpFamily), ...families]
  return best.toSorted((a, b) => order.indexOf(getIpFamily(a)) - order.indexOf(getIpFamily(b)))
}

export const hasReservation = (context: DecisionContext, [families = []]: FamilyOptions): boolean =>
  listWantedReserved(context, families).length > 0

/** Assigns the reserved addresses, and beside them one of any other family that the Service needs. */
export function* redeemReserved(
  context: DecisionContext,
  options: FamilyOptions,
  /** The previous addresses that the Service can get back. */
  restorable: readonly Ip[],
): AllocationSteps<GrantResult> {
  const { service, pools } = context
  const [families = []] = options
  const best = pickFirstPerFamily([...listWantedReserved(context, families), ...restorable])
  const addresses = families.flatMap((family) => best.filter((address) => getIpFamily(address) === family))
  if (options.some(({ length }) => length === addresses.length)) return yield* assignAddresses(context, addresses)

  // Both or neither: to take one and release it again would wake all waiting Services, this one included.
  const requested = getRequestedPools(service)
  const { pinned, open } = rankPools(service, pools)
  const others = requested.length > 0 ? requested : [...pinned, ...open].map(({ name }) => name)
  const own = findPool(pools, addresses)
  const names = new Set([...(own && checkPoolAccess(own, service) === undefined ? [own.name] : []), ...others])
  const missing = families.filter((family) => !addresses.map(getIpFamily).includes(family))
  return yield* completeFamilies(context, [...names], missing, addresses)
}

/** Adds free addresses of the `missing` families, but not during a restore, when they may be those of a Service that is yet to come. */
export function* completeFamilies(
  context: DecisionContext,
  names: readonly string[],
  missing: readonly IpFamily[],
  addresses: readonly Ip[],
): AllocationSteps<GrantResult> {
  if (context.hints.restoreEndMs !== undefined) return err({ kind: "restore-running" })
  return yield* assignFromPool(context, names, missing, addresses)
}

/**
 * Gives an awaited, displaced or restored Service all the addresses that it had, by the rules for keeping them. Refuses if the
 * Service must wait for them. Returns undefined if it is to choose as any other Service.
 */
export function* redeemPrevious(
  context: DecisionContext,
  options: FamilyOptions,
): AllocationSteps<GrantResult | undefined> {
  const { service, pools, hints } = context
  const [claim] = hints.claims ?? []
  if (claim === undefined || claim.kind === "retained") return undefined
  const [families = []] = options
  const missing = findMissingPool(context, claim, families)
  if (missing !== undefined) return err({ kind: "pool-awaited", address: missing, isNoted: claim.kind === "noted" })

  const wanted = claim.addresses.filter((address) => families.includes(getIpFamily(address)))
  const addresses = pickFirstPerFamily(wanted.filter((address) => findPool(pools, [address])))
  const isUsable = (address: Ip) => isWanted(context, families, address) && !barsReturn(hints.knownUses?.get(address))
  const isWhole = addresses.length === pickFirstPerFamily(wanted).length && addresses.every(isUsable)
  if (isWhole && options.some(({ length }) => length === addresses.length)) {
    const granted = yield* assignAddresses(context, addresses, isBinding(claim) ? listOwned(context) : [])
    if (granted.ok) return granted
    if (waitsToShare(context, granted.error)) return granted
  }

  // Without records, nobody knows which addresses the Services have that the restore has yet to create.
  const isRebased = wanted.some((address) => listSuccessors(service, address, pools).length > 0)
  return hints.restoreEndMs === undefined || isRebased ? undefined : err({ kind: "restore-running" })
}

/**
 * Returns true if a Service that was refused its previous address waits for the claim's owner, with which it may have shared it. A
 * reservation has no end, so only a Service that waits anyway waits for that.
 */
export const waitsToShare = ({ terms, hints }: DecisionContext, refusal: AllocationRefusal): boolean =>
  refusal.kind === "address-claimed" &&
  terms.sharing !== "" &&
  (refusal.claim.kind !== "reserved" || hints.claims?.[0]?.waitsUntilMs !== undefined)

/** Returns an address whose pool the Service waits for. A restore may create the pool, or the Namespace's labels, later. */
function findMissingPool(context: DecisionContext, claim: OwnClaim, families: readonly IpFamily[]): Ip | undefined {
  const { service, pools } = context
  const mayWantOther = getRequestedPools(service).length > 0 && !isPoolRequestMet(service)
  if (claim.waitsUntilMs === undefined || mayWantOther) return undefined
  const isMissing = (address: Ip) => {
    const pool = findPool(pools, [address])
    if (pool === undefined) return listSuccessors(service, address, pools).length === 0
    const refusal = checkPoolAccess(pool, service, isBinding(claim))
    return refusal?.kind === "pool-incompatible" && refusal.cause === "namespace"
  }
  return families
    .map((family) => claim.addresses.filter((address) => getIpFamily(address) === family))
    .find((addresses) => addresses.length > 0 && addresses.every(isMissing))
    ?.at(-1)
}
