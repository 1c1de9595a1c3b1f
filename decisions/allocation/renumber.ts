import { memoize } from "../../common/collections.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { listAdditional } from "../../config/additional-ips.ts"
import type { ParsedService } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import { getIpFamily, type Ip, ipFromNumber, ipToNumber } from "../../protocols/ip.ts"
import { toEnclosingPrefix } from "../../protocols/prefix.ts"
import { checkPoolAccess, isEligible } from "./compatibility.ts"
import { findPool } from "./pool-index.ts"
import type { DecisionContext } from "./outcome.ts"
import type { AddressRequestError, AssignmentMethod } from "./reasons.ts"
import { getRequestedPools, parseCurrentAddresses, parseRequestedAddresses, poolAnnotation } from "./request.ts"

/* To rebase an address that is in no pool is to join its host bits to the network bits of a pool with `keep-host-bits`,
   or to take the successor that a pool names for it. */

type Pools = ReadonlyMap<string, Pool>

/** Returns the rebased address, which may lie outside the pool's ranges. Undefined if the pool keeps no host bits of this family. */
export function rebase(address: Ip, { networks, replaced }: Pool): Ip | undefined {
  const network = networks?.[getIpFamily(address)]
  if (network === undefined || replaced?.has(address)) return replaced?.get(address)
  const host = ipToNumber(address) - ipToNumber(toEnclosingPrefix(address, network.length).address)
  return ipFromNumber(ipToNumber(network.address) + host, network.family)
}

const listRebasingPools = memoize((pools: Pools) =>
  [...pools.values()].filter((pool) => pool.networks ?? pool.replaced),
)

/** Returns the rebased address for each pool that contains it. The map is empty for an address that is in a pool itself. */
export function listRebased(address: Ip, pools: Pools): ReadonlyMap<Pool, Ip> {
  const rebased = new Map<Pool, Ip>()
  if (findPool(pools, [address]) !== undefined) return rebased
  for (const pool of listRebasingPools(pools)) {
    const result = rebase(address, pool)
    if (result !== undefined && findPool(pools, [result]) === pool) rebased.set(pool, result)
  }
  return rebased
}

/** Returns true if the ranges of this pool are meant to change. Its Services follow at once, and never move back. */
export const isVolatilePool = ({ hasSource, networks }: Pool): boolean => hasSource === true || networks !== undefined

/** Returns true if the address is in a pool that `isVolatilePool`. */
export function isVolatile(address: Ip, pools: Pools): boolean {
  const pool = findPool(pools, [address])
  return pool !== undefined && isVolatilePool(pool)
}

/** Returns true for an address that begins with zeros, such as `::53` or `0.0.0.53`. No network has such addresses. */
export const isHostPart = (address: Ip): boolean => /^(::|0[.:])/.test(address)

/** Returns true if the Service's latest addresses came from this pool. */
export const isOwnPool = ({ annotations }: Pick<ParsedService, "annotations">, { name }: Pool): boolean =>
  annotations[poolAnnotation]?.split(",", 2).includes(name) === true

/** Returns the rebased addresses that the Service may get. The one in its own pool comes first. */
export const listSuccessors = (service: ParsedService, address: Ip, pools: Pools): readonly Ip[] =>
  [...listRebased(address, pools)]
    .filter(([pool]) => isEligible(pool, service))
    .sort(([a], [b]) => Number(isOwnPool(service, b)) - Number(isOwnPool(service, a)))
    .map(([, rebased]) => rebased)

/** Returns true if the address is in no pool, and a pool that the Service may use keeps the host bits of its family. */
const isRenumbered = (service: ParsedService, address: Ip, pools: Pools): boolean =>
  findPool(pools, [address]) === undefined &&
  pools.values().some((pool) => rebase(address, pool) && (isEligible(pool, service) || isOwnPool(service, pool)))

/** Returns true if one of the addresses in the Service's status must be renumbered. */
export const needsRenumbering = (service: ParsedService, pools: Pools): boolean =>
  parseCurrentAddresses(service).some((address) => isRenumbered(service, address, pools))

/** Returns the addresses that would replace those in the Service's status which are in no pool. */
export function listReplacements(service: ParsedService, pools: Pools): readonly Ip[] {
  if (service.type !== "LoadBalancer" || !needsRenumbering(service, pools)) return []
  const requested = resolveRequest(service, pools)
  if (!requested.ok) return []
  return parseCurrentAddresses(service).flatMap((address) =>
    requested.value.length > 0
      ? [...listRebased(address, pools).values()].filter((rebased) => requested.value.includes(rebased))
      : listSuccessors(service, address, pools).slice(0, 1),
  )
}

/**
 * Returns the requested addresses, with each host part such as `::53` rebased. Its pool is the requested one, that of the other
 * address, the Service's own, or the only one that fits. A host part that fits no pool stays as it is.
 */
export function resolveRequest(service: ParsedService, pools: Pools): Result<readonly Ip[], AddressRequestError> {
  const requested = parseRequestedAddresses(service)
  if (!requested.ok) return requested
  const listFitting = (address: Ip) =>
    [...listRebased(address, pools)].filter(([{ networks }, rebased]) => {
      const network = networks?.[getIpFamily(address)]
      return network && ipToNumber(rebased) - ipToNumber(network.address) === ipToNumber(address)
    })
  const fits = (address: Ip, pool: Pool) =>
    findPool(pools, [address]) === pool || listFitting(address).some(([other]) => other === pool)
  const preferences: readonly ((pool: Pool) => boolean)[] = [
    ({ name }) => getRequestedPools(service).includes(name),
    (pool) => checkPoolAccess(pool, service) === undefined,
    (pool) => requested.value.every((address) => fits(address, pool)),
    // A new pool must not take the address from a Service that has it.
    (pool) => isOwnPool(service, pool),
  ]
  const addresses: Ip[] = []
  for (const address of requested.value) {
    let fitting = listFitting(address)
    for (const isPreferred of preferences)
      if (fitting.some(([pool]) => isPreferred(pool))) fitting = fitting.filter(([pool]) => isPreferred(pool))
    if (fitting.length > 1) return err({ kind: "pool-ambiguous", address, pools: fitting.map(([{ name }]) => name) })
    addresses.push(fitting[0]?.[1] ?? address)
  }
  return ok(addresses)
}

/** Returns the main addresses that the Service had, best first. Without retention, only a status that is being renumbered names any. */
export const listPrevious = ({ service, pools, hints }: DecisionContext): readonly Ip[] =>
  [
    ...new Set([
      ...(needsRenumbering(service, pools) ? parseCurrentAddresses(service) : []),
      ...(hints.claims ?? []).flatMap(({ addresses }) => addresses),
    ]),
  ].filter((address) => !listAdditional(service).includes(address))

/** Adds a reason for each new address that replaces one outside the pools. Returns the method, which that may refine. */
export function addRenumbering(
  context: DecisionContext,
  addresses: readonly Ip[],
  method: AssignmentMethod,
): AssignmentMethod {
  const { pools, reasons } = context
  const previous = listPrevious(context)
  let isKept = false
  for (const to of addresses) {
    const from = previous.find((address) => getIpFamily(address) === getIpFamily(to))
    const pool = findPool(pools, [to])
    if (from === undefined || findPool(pools, [from]) !== undefined || previous.includes(to)) continue
    const rebased = pool && rebase(from, pool)
    if (rebased === to && pool?.replaced?.has(from)) reasons.push({ kind: "replaced", from, to })
    if (rebased === undefined || pool?.replaced?.has(from)) continue
    // The user chose a requested address, whatever its host part is.
    if (rebased === to || method !== "requested-addresses")
      reasons.push({ kind: "renumbered", from, to, isKept: rebased === to })
    isKept ||= rebased === to
  }
  return isKept && method === "previous-addresses" ? "host-part" : method
}
