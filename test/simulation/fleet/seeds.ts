import test from "ava"
import { runScenario } from "../../support/simulated/run.ts"
import { generateScenario } from "../../support/simulated/scenario.ts"
import { formatPercentiles, formatFailure } from "./report.ts"

const seedsATest = 10

/** A test for every ten seeds; each of the few test files, which run side by side, takes a share of them. */
export function testSeeds(first: number, count: number): void {
  const all = { two: [] as number[], unanswered: [] as number[], healed: [] as number[], moves: 0 }
  for (let from = first; from < first + count; from += seedsATest) {
    test.serial(`seeds ${from} to ${from + seedsATest - 1}`, async (t) => {
      for (let seed = from; seed < from + seedsATest; seed++) {
        const outcome = await runScenario(generateScenario(seed))
        if (outcome.violation !== undefined) return t.fail(formatFailure(outcome))
        all.two.push(...outcome.observed.twoMs)
        all.unanswered.push(...outcome.observed.unansweredMs)
        all.healed.push(outcome.healedMs)
        all.moves += outcome.observed.moves
      }
      t.pass()
    })
  }
  test.serial("addresses moved", (t) => {
    t.log(`${all.moves} moves (p50 / p95 / max)`)
    t.log(`two that heard each other answered ${formatPercentiles(all.two)}`)
    t.log(`nobody answered though one could ${formatPercentiles(all.unanswered)}`)
    t.log(`from the last fault until all was as it should be ${formatPercentiles(all.healed)}`)
    t.true(all.moves > count / 4)
  })
}
