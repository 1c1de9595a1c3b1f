/** Sets `key` to `value`, or deletes the key if `value` is undefined. */
export function setOrDelete<Key, Value>(map: Map<Key, Value>, key: Key, value: Value | undefined): void {
  if (value === undefined) map.delete(key)
  else map.set(key, value)
}

/** Stores an entry as the most recent one, and evicts the oldest if the map then exceeds `maxSize`. */
export function setLruEntry<Value>(map: Map<string, Value>, key: string, value: Value, maxSize: number): void {
  map.delete(key)
  map.set(key, value)
  const [oldest] = map.keys()
  if (map.size > maxSize && oldest !== undefined) map.delete(oldest)
}

/** Empties a set and returns its former elements. */
export function takeSetValues<Value>(set: Set<Value>): readonly Value[] {
  const values = [...set]
  set.clear()
  return values
}

/** Returns a copy for a list that is kept for each Service. `push`, `filter` and `flatMap` leave 128 bytes unused behind theirs. */
export const toCompact = <Item>(items: readonly Item[]): Item[] => items.slice()

/** Orders by code units. The first call of `localeCompare` costs a command 15 ms. */
export const compareText = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0)

/** Returns the index of the first element of a sorted array that is not less than `value`. */
export function lowerBound<Value extends string | bigint>(sorted: readonly Value[], value: Value): number {
  let [low, high] = [0, sorted.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((sorted[middle] ?? value) < value) low = middle + 1
    else high = middle
  }
  return low
}

/** A secondary index from a lookup key to object names, such as from an IP address to the Services that have that address. */
export class SecondaryIndex<Key> {
  readonly #names = new Map<Key, readonly string[]>()

  /** Returns the sorted names that are indexed under `key`, such as the Services that use a given IP address. */
  get(key: Key): readonly string[] {
    return this.#names.get(key) ?? []
  }

  /** Updates the index for the object `name`, whose index keys have changed from `before` to `after`. */
  update(name: string, before: readonly Key[], after: readonly Key[]): void {
    for (const key of before) {
      if (after.includes(key)) continue
      const others = this.get(key).filter((other) => other !== name)
      setOrDelete(this.#names, key, others.length === 0 ? undefined : others)
    }
    for (const key of after) {
      const names = this.get(key)
      const index = lowerBound(names, name)
      if (names[index] !== name) this.#names.set(key, names.toSpliced(index, 0, name))
    }
  }
}

/** Caches a pure function of an immutable object for as long as that object lives. */
export function memoize<Key extends object, Value>(compute: (key: Key) => Value): (key: Key) => Value {
  const cache = new WeakMap<Key, Value>()
  return (key) => {
    const known = cache.get(key)
    if (known !== undefined) return known
    const value = compute(key)
    cache.set(key, value)
    return value
  }
}

/** Yields the items in lists of `size`. The last list may be shorter. */
export function* toChunks<T>(items: Iterable<T>, size: number): Generator<readonly T[], undefined> {
  let chunk: T[] = []
  for (const item of items) {
    if (chunk.push(item) < size) continue
    yield chunk
    chunk = []
  }
  if (chunk.length > 0) yield chunk
}
