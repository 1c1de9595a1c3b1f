// Injects seeded faults into clusters. No live node is fenced, at most one node is fenced at a time and none during a
// partition, and a recovered node is unfenced. `nightly.ts` runs 10,000 seeds.
import test from "ava"
import { runScenario } from "./scenario.ts"

const scenarioCount = 20

test(`the invariants hold for seeds 1 to ${scenarioCount}`, async (t) => {
  const fencedAfterMs: number[] = []
  for (let seed = 1; seed <= scenarioCount; seed++) {
    const outcome = await runScenario(seed)
    if (outcome.violation !== undefined) t.fail([`seed ${seed}`, ...outcome.faultLog, outcome.violation].join("\n"))
    fencedAfterMs.push(...outcome.fencedAfterMs)
  }
  const sorted = fencedAfterMs.toSorted((a, b) => a - b)
  const at = (share: number) => sorted[Math.floor((sorted.length - 1) * share)]?.toFixed(0)
  t.log(`${sorted.length} dead nodes were fenced: p50 ${at(0.5)} ms, p95 ${at(0.95)} ms after their death`)
  t.true(sorted.length > scenarioCount / 10)
  t.true(Number(at(0.5)) < 1_000)
})
