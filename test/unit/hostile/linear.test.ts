import test from "ava"
import { startCounting } from "../../support/count-work.ts"

const countWork = await startCounting()
const { inputs } = await import("./inputs.ts")

for (const [name, build] of Object.entries(inputs))
  test.serial(`${name}: ten times the size costs about ten times the work`, async (t) => {
    // The first call fills caches.
    build(100)()
    const [small, large] = [await countWork(build(100)), await countWork(build(1_000))]
    // Sorting ten times as much costs 15 times as much here, and a quadratic step 100 times.
    t.true(small > 0 && large <= 16 * small, `${small} steps became ${large}`)
  })

test.serial("a review does not expand a pool's ranges to CIDRs", async (t) => {
  const [ranges, communities] = [inputs["a review of a pool's ranges"], inputs["a review of a Community"]]
  if (!ranges || !communities) return t.fail()
  t.true((await countWork(ranges(100))) < 20 * (await countWork(communities(100))))
})
