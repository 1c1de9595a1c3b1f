import test from "ava"
import { runScenario } from "../../support/simulated/run.ts"
import { generateScenario } from "../../support/simulated/scenario.ts"
import { formatPercentiles, formatFailure } from "./report.ts"

const seedsATest = 10

/** Declares one test per ten seeds. The seeds are split over several test files, which run in parallel. */
export function testSeeds(first: number, count: number): void {
  const all = { two: [] as number[], unanswered: [] as number[], healed: [] as number[], moves: 0 }
  for (let from = first; from < first + count; from += seedsATest) {
    test.serial(`the sample of seeds ${from} to ${from + seedsATest - 1} violates no invariant`, async (t) => {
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
    t.log(`two connected nodes answered ${formatPercentiles(all.two)}`)
    t.log(`no candidate answered ${formatPercentiles(all.unanswered)}`)
    t.log(`from the last fault until all was as it should be ${formatPercentiles(all.healed)}`)
    t.true(all.moves > count / 4)
  })
}
