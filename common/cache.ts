const MAX_ENTRIES = 5000

/**
 * Adds an entry to a cache, and empties the cache first if it is full. The size is limited because the keys come from API
 * requests, so clients could otherwise exhaust the memory.
 */
export function addToCache<K, V>(cache: Map<K, V>, key: K, value: V): void {
  if (cache.size >= MAX_ENTRIES) cache.clear()
  cache.set(key, value)
}
