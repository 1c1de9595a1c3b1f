import test from "ava"
import { createAnnouncerCache, storeEndpoints } from "../../../../actors/announcer/cache.ts"
import { endpoints } from "../../../support/announcer/objects.ts"

test("nothing remains of a Service whose endpoints were deleted", (t) => {
  const cache = createAnnouncerCache()
  storeEndpoints(cache, "default/web", endpoints("node-1"))
  t.notDeepEqual(cache, createAnnouncerCache())
  storeEndpoints(cache, "default/web", endpoints())
  t.deepEqual(cache, createAnnouncerCache())
})
