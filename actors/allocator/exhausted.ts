import type { AllocatorState } from "./allocator-state.ts"
import type { PoolAnswer, PoolRequest } from "../../decisions/allocation/allocation-table.ts"
import type { AllocationReason } from "../../decisions/allocation/reasons.ts"

/*
 * Remembers which pools are full. Until an address becomes free in such a pool, a Service that shares with nobody need
 * not ask it. So if most of a thousand pools are full, a decision asks only the few others.
 */

type State = Pick<AllocatorState, "directory" | "turn">

/**
 * Remembers the pools that were full in this turn. Not if something became free during the turn: that may have been
 * after the answer.
 */
export function learnExhausted(state: State, because: readonly AllocationReason[], mayHaveChanged: boolean): void {
  if (mayHaveChanged) return
  const { exhausted } = state.directory
  const found = because.flatMap((reason) => {
    if (reason.kind !== "pool-passed-over" || reason.because === "auto-assign-off") return []
    const { pool, because: refusal } = reason
    return refusal.kind === "pool-exhausted" && refusal.free.length === 0 && !exhausted.has(pool) ? [pool] : []
  })
  if (found.length > 0) state.directory = { ...state.directory, exhausted: new Set([...exhausted, ...found]) }
}

/** An address became free in this pool. Undefined: it is not known in which. */
export function forgetExhausted(state: State, pool?: string): void {
  if (state.turn !== undefined) state.turn.mayHaveChanged = true
  const { exhausted } = state.directory
  if (exhausted.size === 0 || (pool !== undefined && !exhausted.has(pool))) return
  const left = pool === undefined ? [] : [...exhausted].filter((name) => name !== pool)
  state.directory = { ...state.directory, exhausted: new Set(left) }
}

/** The answer that the pool would give. Undefined: the pool has to be asked. */
export function answerOf(exhausted: ReadonlySet<string>, request: PoolRequest): PoolAnswer | undefined {
  if (request.kind !== "take" || request.terms.sharing !== "" || !exhausted.has(request.pool)) return undefined
  return { ok: false, error: { kind: "pool-exhausted", pool: request.pool, wanted: request.families, free: [] } }
}
