import type { AllocatorState } from "./allocator-state.ts"
import type { PoolResponse, PoolRequest } from "../../decisions/allocation/allocation-table.ts"
import type { AllocationReason } from "../../decisions/allocation/reasons.ts"

/* The functions in this file cache which IPAddressPools are full, so that address allocation can skip those pools. */

type State = Pick<AllocatorState, "directory" | "running">

/**
 * Remembers which pools had no free address during a Service's allocation, so that other Services skip them. Does nothing if an
 * address may have been released in the meantime.
 */
export function cacheExhaustedPools(
  state: State,
  reasons: readonly AllocationReason[],
  mayHaveReleased: boolean,
): void {
  if (mayHaveReleased) return
  const { exhausted } = state.directory
  const found = reasons.flatMap((reason) => {
    if (reason.kind !== "pool-skipped" || reason.cause === "auto-assign-off") return []
    const { pool, cause: refusal } = reason
    const isFull = refusal.kind === "pool-exhausted" && refusal.free.length === 0 && !refusal.inUse && !refusal.claimed
    return isFull && !exhausted.has(pool) ? [pool] : []
  })
  if (found.length > 0) state.directory = { ...state.directory, exhausted: new Set([...exhausted, ...found]) }
}

/** Removes `pool` from the cache of exhausted pools. Call it when an address is freed. Omit `pool` to clear the whole cache. */
export function invalidateExhaustedPools(state: State, pool?: string): void {
  if (state.running !== undefined) state.running.mayHaveChanged = true
  const { exhausted } = state.directory
  if (exhausted.size === 0 || (pool !== undefined && !exhausted.has(pool))) return
  const left = pool === undefined ? [] : [...exhausted].filter((name) => name !== pool)
  state.directory = { ...state.directory, exhausted: new Set(left) }
}

/** Returns a "pool exhausted" response if the pool is known to be full. Undefined means that the pool's actor must decide. */
export function findCachedRefusal(exhausted: ReadonlySet<string>, request: PoolRequest): PoolResponse | undefined {
  // A Service with a sharing key can still get an address from a full pool, by sharing it with another Service.
  if (request.kind !== "find" || request.terms.sharing !== "" || !exhausted.has(request.pool)) return undefined
  return { ok: false, error: { kind: "pool-exhausted", pool: request.pool, wanted: request.families, free: [] } }
}
