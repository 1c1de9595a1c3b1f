const MAX_ENTRIES = 5000

/** Adds an entry to a cache. A full cache is cleared first, because clients control the keys. */
export function addToBoundedCache<K, V>(cache: Map<K, V>, key: K, value: V): void {
  if (cache.size >= MAX_ENTRIES) cache.clear()
  cache.set(key, value)
}
