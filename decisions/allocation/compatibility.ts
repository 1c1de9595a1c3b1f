import type { ParsedService } from "../../config/objects.ts"
import { matchesAnySelector } from "../../config/selector.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { AllocationReason, AllocationRefusal } from "./reasons.ts"
import { getRequestedPools } from "./request.ts"

type Pools = ReadonlyMap<string, Pool>
type ServiceIdentity = Pick<ParsedService, "namespace" | "labels">

/**
 * Returns the reason why the pool's `serviceAllocation` rejects the Service, or undefined if the Service may use the pool. A closed
 * pool leaves a Service the address that is its own (`isOwner`), because a Namespace's label may only be missing for a while.
 */
export function checkPoolAccess(
  { name, allocation }: Pool,
  service: ServiceIdentity,
  isOwner = false,
): AllocationRefusal | undefined {
  if (allocation === undefined) return undefined
  const { namespaces, serviceSelectors } = allocation
  if (allocation.isClosed ? !isOwner : namespaces.size > 0 && !namespaces.has(service.namespace))
    return { kind: "pool-incompatible", pool: name, cause: "namespace", allocation }
  if (serviceSelectors.length > 0 && !matchesAnySelector(serviceSelectors, service.labels))
    return { kind: "pool-incompatible", pool: name, cause: "labels", allocation }
  return undefined
}

/** The pools from which a Service that names no pool can get an address, in the order in which they are tried. */
export interface CandidatePools {
  /** The pools whose `serviceAllocation` selects the Service, sorted by priority and then by name. */
  readonly pinned: readonly Pool[]
  /** The pools without a `serviceAllocation`, which any Service may use, sorted by name. */
  readonly open: readonly Pool[]
  readonly skipped: readonly AllocationReason[]
}

/** Orders the pools for automatic assignment, and gives a reason for each pool that is skipped. */
export function rankPools(service: ServiceIdentity, pools: Pools): CandidatePools {
  const skipped: AllocationReason[] = []
  const usable = [...pools.values()].filter((pool) => {
    const cause = checkPoolAccess(pool, service) ?? (pool.autoAssign ? undefined : "auto-assign-off")
    if (cause !== undefined) skipped.push({ kind: "pool-skipped", pool: pool.name, cause })
    return cause === undefined
  })
  return {
    pinned: usable.filter((pool) => isPinnedTo(pool, service)).sort((a, b) => getPriorityRank(a) - getPriorityRank(b)),
    open: usable.filter(({ allocation }) => allocation === undefined),
    skipped,
  }
}

/** Returns true if the pool's `serviceAllocation` explicitly selects the Service. Call `checkPoolAccess` first. */
export const isPinnedTo = ({ allocation }: Pool, { namespace }: Pick<ServiceIdentity, "namespace">): boolean =>
  allocation !== undefined && (allocation.namespaces.has(namespace) || allocation.serviceSelectors.length > 0)

/** Returns true if the pool may choose an address for the Service: on its request, or automatically if it names no pool. */
export function isEligible(pool: Pool, service: ParsedService): boolean {
  const names = getRequestedPools(service)
  return names.length > 0 ? names.includes(pool.name) && !checkPoolAccess(pool, service) : isOffered(pool, service)
}

/** Returns true if automatic assignment may choose the pool for the Service. */
export const isOffered = (pool: Pool, service: ParsedService): boolean =>
  pool.autoAssign && !checkPoolAccess(pool, service) && (pool.allocation === undefined || isPinnedTo(pool, service))

/** Lower positive priorities come first; zero, unset and negative ones last. Pools of equal rank are equally good. */
export function getPriorityRank({ allocation }: Pool): number {
  const priority = allocation?.priority ?? 0
  return priority > 0 ? priority : Number.MAX_SAFE_INTEGER
}
