import { err, ok, type Result } from "../../common/result.ts"
import type { ServiceKey } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { IpFamily, Ip } from "../../protocols/ip.ts"
import type { PoolClaims } from "./address-candidate.ts"
import { type AssignOptions, PoolAllocator, type PoolCounters } from "./pool-allocator.ts"
import { groupByPool } from "./pool-index.ts"
import type { AllocationRefusal } from "./reasons.ts"
import type { SharingConstraints } from "./sharing-constraints.ts"
import type { Assignment } from "./sharing.ts"
import { TombstoneMap } from "./tombstone-map.ts"

/** A request to assign addresses to a Service, or to release the Service's addresses. */
export type AllocationRequest = PoolRequest | { readonly kind: "release"; readonly key: ServiceKey }

/** A request to assign addresses from `pool` to a Service. On success, they replace the Service's previous addresses. */
export type PoolRequest = AssignOptions & {
  readonly pool: string
  readonly terms: SharingConstraints
  /** The other pools in which the Service keeps its addresses. */
  readonly otherPools?: readonly string[]
} & (
    | { readonly kind: "assign"; readonly addresses: readonly Ip[] }
    /** Finds the lowest free address of each family apart from `skip`, and assigns nothing. */
    | { readonly kind: "find"; readonly families: readonly IpFamily[]; readonly skip: readonly Ip[] }
  )

/** A pool's response to an allocation request: the addresses that the Service now holds in the pool, or why the pool refused. */
export type PoolResponse = Result<readonly Ip[], AllocationRefusal>

/** A Service's addresses, grouped by pool. */
export interface ServiceAssignment extends Assignment {
  readonly byPool: ReadonlyMap<string, readonly Ip[]>
}

export const isAssigning = (request: PoolRequest): boolean => request.kind === "assign" && !request.dryRun

/** Handles a request to assign addresses from one pool, and returns the addresses or the reason for the refusal. */
export function handlePoolRequest(allocator: PoolAllocator, request: PoolRequest): PoolResponse {
  return request.kind === "assign"
    ? allocator.assign(request.terms, request.addresses, request)
    : allocator.find(request.terms, request.families, request.skip)
}

/** Builds the requests that give a Service exactly these addresses. There are none if an address is in no pool. */
export function buildAssignRequests(pools: ReadonlyMap<string, Pool>, assignment: Assignment): readonly PoolRequest[] {
  const { terms } = assignment
  const parts = [...(groupByPool(pools, assignment.addresses) ?? [])]
  return parts.map(([{ name: pool }, addresses]) => {
    const otherPools = parts.flatMap(([{ name }]) => (name === pool ? [] : name))
    return { kind: "assign", pool, terms, addresses, otherPools }
  })
}

/** Returns all addresses that a Service has after a pool has assigned `newAddresses` to it. */
export function applyGrant(
  before: ServiceAssignment | undefined,
  request: PoolRequest,
  newAddresses: readonly Ip[],
): ServiceAssignment {
  const { pool, terms, otherPools = [] } = request
  const byPool = new Map([...(before?.byPool ?? [])].filter(([name]) => otherPools.includes(name)))
  byPool.set(pool, newAddresses)
  return { terms, byPool, addresses: [...byPool.values()].flat() }
}

/** Tracks the address assignments of all pools without actors, to simulate allocations outside the controller. */
export class AllocationTable {
  #allocators: ReadonlyMap<string, PoolAllocator> = new Map()
  #pools: ReadonlyMap<string, Pool> = new Map()
  #assignments = new TombstoneMap<ServiceKey, ServiceAssignment>()

  constructor(pools: ReadonlyMap<string, Pool>) {
    this.reconfigure(pools)
  }

  get pools(): ReadonlyMap<string, Pool> {
    return this.#pools
  }

  handle(request: AllocationRequest): PoolResponse {
    if (request.kind === "release") {
      this.release(request.key)
      return ok([])
    }
    const allocator = this.#allocators.get(request.pool)
    if (allocator === undefined) return err({ kind: "pool-unknown", pool: request.pool })
    const response = handlePoolRequest(allocator, request)
    if (!response.ok || !isAssigning(request)) return response
    const { key } = request.terms
    const before = this.#assignments.get(key)
    const after = applyGrant(before, request, response.value)
    for (const pool of before?.byPool.keys() ?? [])
      if (!after.byPool.has(pool)) this.#allocators.get(pool)?.release(key)
    this.#assignments.set(key, after)
    return response
  }

  /**
   * Marks a Service's existing addresses as assigned. Does nothing if one is outside all pools. Errors, such as
   * conflicts, are ignored.
   */
  adopt(assignment: Assignment): void {
    for (const request of buildAssignRequests(this.#pools, assignment)) this.handle(request)
  }

  /** Releases the addresses of a Service. Returns false if it had none. */
  release(key: ServiceKey): boolean {
    for (const pool of this.#assignments.get(key)?.byPool.keys() ?? []) this.#allocators.get(pool)?.release(key)
    return this.#assignments.delete(key)
  }

  getAssignment(key: ServiceKey): ServiceAssignment | undefined {
    return this.#assignments.get(key)
  }

  /**
   * Tells each pool which of its addresses are reserved, for example for a deleted Service that may return.
   * `changes` is keyed by pool name.
   */
  reserve(changes: ReadonlyMap<string, PoolClaims>): void {
    for (const [pool, claims] of changes) this.#allocators.get(pool)?.reserve(claims)
  }

  /**
   * Replaces the pools, and clears their lists of addresses to avoid.
   * Services keep their addresses if the new pools contain them.
   */
  reconfigure(pools: ReadonlyMap<string, Pool>): void {
    const before = [...this.#assignments.values()]
    this.#allocators = new Map([...pools].map(([name, pool]) => [name, new PoolAllocator(pool)]))
    this.#pools = new Map(pools)
    this.#assignments = new TombstoneMap()
    for (const assignment of before)
      if ((groupByPool(this.#pools, assignment.addresses)?.size ?? 0) <= assignment.byPool.size) this.adopt(assignment)
  }

  getCounters(): ReadonlyMap<string, PoolCounters> {
    return new Map([...this.#allocators].map(([name, allocator]) => [name, allocator.getCounters()]))
  }
}
