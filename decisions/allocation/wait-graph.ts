import { setOrDelete } from "../../common/collections.ts"
import type { ServiceKey } from "../../config/objects.ts"
import type { AllocationRefusal } from "./reasons.ts"

/** Returns the Services whose use of the addresses is all that refuses a wish. */
export const listBlockers = (refusal: AllocationRefusal): readonly ServiceKey[] =>
  ("blockers" in refusal && refusal.blockers) || []

/** Joins the refusals of a wish's addresses into the first. It has blockers only if each has some. */
export function joinRefusals([first, ...others]: readonly AllocationRefusal[]): AllocationRefusal | undefined {
  if (first === undefined || !("blockers" in first)) return first
  const all = [first, ...others].map(listBlockers)
  return { ...first, blockers: all.some(({ length }) => length === 0) ? [] : [...new Set(all.flat())] }
}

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

  /** Lists the Services that wait directly for one of `blockers`, or for any. */
  listWaiting(blockers?: readonly ServiceKey[]): readonly ServiceKey[] {
    return blockers?.flatMap((key) => [...(this.#waiters.get(key) ?? [])]) ?? [...this.#blockers.keys()]
  }

  /** Returns the Services that wait for this one, also by way of others, and for nobody outside that group. */
  findWaiters(key: ServiceKey): ReadonlySet<ServiceKey> | undefined {
    if (!this.#waiters.has(key)) return undefined
    const found = this.#addWaiters(new Set([key]), key)
    const stuck = [...found].filter((one) => one !== key && this.#blockers.get(one)?.some((other) => !found.has(other)))
    return found.difference(this.#addWaiters(new Set(stuck), key))
  }

  #addWaiters(keys: Set<ServiceKey>, except: ServiceKey): Set<ServiceKey> {
    for (const key of keys) for (const next of this.#waiters.get(key) ?? []) if (next !== except) keys.add(next)
    return keys
  }
}
