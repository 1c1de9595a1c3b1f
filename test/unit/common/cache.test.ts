import test from "ava"
import { addToCache } from "../../../common/cache.ts"

test("a cache never exceeds its size, and has the latest entry", (t) => {
  const cache = new Map<number, number>()
  const sizes = [1, 2, 3, 4, 5].map((key) => {
    addToCache(cache, key, key, 3)
    return cache.size
  })
  t.deepEqual([sizes, cache.get(5)], [[1, 2, 3, 1, 2], 5])
})
