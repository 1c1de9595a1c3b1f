/**
 * A Map that stays fast when the same keys are deleted and added repeatedly.
 * A large built-in Map slows down in that case.
 */
export class TombstoneMap<K, V extends object | string | true> {
  readonly #slots = new Map<K, V | undefined>()
  #size = 0

  get(key: K): V | undefined {
    return this.#slots.get(key)
  }

  has(key: K): boolean {
    return this.#slots.get(key) !== undefined
  }

  set(key: K, value: V): void {
    if (!this.has(key)) this.#size++
    this.#slots.set(key, value)
  }

  /** Removes a key. Returns false if the key was absent. */
  delete(key: K): boolean {
    if (!this.has(key)) return false
    // Keep the key for now. In V8, each real deletion leaves a tombstone in the hash chain, which slows lookups.
    this.#slots.set(key, undefined)
    this.#size--
    if (this.#slots.size > minSlots && this.#slots.size > 2 * this.#size) this.#compact()
    return true
  }

  *values(): Iterable<V> {
    for (const value of this.#slots.values()) if (value !== undefined) yield value
  }

  *entries(): Iterable<readonly [K, V]> {
    for (const [key, value] of this.#slots) if (value !== undefined) yield [key, value]
  }

  #compact(): void {
    for (const [key, value] of this.#slots) if (value === undefined) this.#slots.delete(key)
  }
}

/** The map compacts itself only if it has more than this many slots. A deleted key occupies a slot until then. */
const minSlots = 64
