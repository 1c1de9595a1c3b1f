import { TombstoneMap } from "./tombstone-map.ts"

/**
 * The free addresses of one range, as numbers. Finds the lowest free address in amortized logarithmic time. A cursor moves upward
 * through the range, and a heap holds the addresses that were released below the cursor.
 */
export class FreeAddressIndex {
  readonly #last: bigint
  readonly #isUsable: (number: bigint) => boolean
  readonly #taken = new TombstoneMap<bigint, true>()
  readonly #holes = new Heap()
  #next: bigint

  constructor(first: bigint, last: bigint, isUsable: (number: bigint) => boolean) {
    this.#next = first
    this.#last = last
    this.#isUsable = isUsable
  }

  take(number: bigint): void {
    this.#taken.set(number, true)
  }

  free(number: bigint): void {
    if (this.#taken.delete(number) && number < this.#next && this.#isUsable(number)) this.#holes.add(number)
  }

  findLowest(): bigint | undefined {
    for (let hole = this.#holes.min(); hole !== undefined; hole = this.#holes.min()) {
      if (!this.#taken.has(hole)) return hole
      // The lowest address in the heap of free addresses has been assigned in the meantime, so discard it.
      this.#holes.removeMin()
    }
    while (this.#next <= this.#last && (this.#taken.has(this.#next) || !this.#isUsable(this.#next))) this.#next++
    return this.#next <= this.#last ? this.#next : undefined
  }
}

/** A binary heap without duplicates, smallest first. */
class Heap {
  readonly #items: bigint[] = []
  readonly #members = new TombstoneMap<bigint, true>()

  min(): bigint | undefined {
    return this.#items[0]
  }

  add(item: bigint): void {
    if (this.#members.has(item)) return
    this.#members.set(item, true)
    const items = this.#items
    let at = items.push(item) - 1
    while (at > 0) {
      const parent = (at - 1) >> 1
      const above = items[parent]
      if (above === undefined || above <= item) break
      items[at] = above
      at = parent
    }
    items[at] = item
  }

  removeMin(): void {
    const items = this.#items
    const [min] = items
    const moved = items.pop()
    if (min === undefined || moved === undefined) return
    this.#members.delete(min)
    if (items.length === 0) return
    let at = 0
    for (;;) {
      const left = 2 * at + 1
      const a = items[left]
      const b = items[left + 1]
      if (a === undefined) break
      const [child, value] = b !== undefined && b < a ? [left + 1, b] : [left, a]
      if (value >= moved) break
      items[at] = value
      at = child
    }
    items[at] = moved
  }
}
