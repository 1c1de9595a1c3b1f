import { setOrDelete } from "../../common/collections.ts"
import type { ServiceKey } from "../../config/objects.ts"
import type { AllocationRefusal } from "./reasons.ts"

/** Returns the Services that are in the way because they have the address. */
export const listBlockers = (refusal: AllocationRefusal): readonly ServiceKey[] =>
  refusal.kind === "sharing-conflict" ? refusal.others : refusal.kind === "port-in-use" ? [refusal.holder] : []

/** Which Services keep an address while they wait for that of another. A circle of them would wait for ever. */
export class WaitGraph {
  readonly #blockers = new Map<ServiceKey, readonly ServiceKey[]>()
  readonly #waiters = new Map<ServiceKey, Set<ServiceKey>>()

  /** Returns true if the Service has stopped waiting for somebody. */
  set(key: ServiceKey, blockers: readonly ServiceKey[]): boolean {
    const before = this.#blockers.get(key) ?? []
    for (const blocker of before)
      if (this.#waiters.get(blocker)?.delete(key) && this.#waiters.get(blocker)?.size === 0)
        this.#waiters.delete(blocker)
    for (const blocker of blockers) this.#waiters.set(blocker, (this.#waiters.get(blocker) ?? new Set()).add(key))
    setOrDelete(this.#blockers, key, blockers.length > 0 ? blockers : undefined)
    return before.some((blocker) => !blockers.includes(blocker))
  }

  /** Returns the Services that wait for this one, also by way of others. */
  findWaiters(key: ServiceKey): ReadonlySet<ServiceKey> | undefined {
    if (!this.#waiters.has(key)) return undefined
    const found = new Set(this.#waiters.get(key))
    for (const waiter of found) for (const next of this.#waiters.get(waiter) ?? []) found.add(next)
    return found
  }
}
