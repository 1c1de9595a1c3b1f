/**
 * Adds an entry to a cache, and empties the cache first if it is full. The size is limited because the keys come from API
 * requests and objects, so clients could otherwise exhaust the memory.
 */
export function addToCache<K, V>(cache: Map<K, V>, key: K, value: V, maxSize = 5000): void {
  if (cache.size >= maxSize) cache.clear()
  cache.set(key, value)
}
