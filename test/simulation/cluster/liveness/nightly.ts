// Compares heartbeats with gossip alone: `node bin/with-node.mjs test/simulation/cluster/liveness/nightly.ts [COUNT [FIRST]]`.
import { comparePair, describeScenario, scenarioOf } from "../../../support/liveness/pairs.ts"

const [count = 10_000, first = 1] = process.argv.slice(2).map(Number)
const total = { failed: 0, secondFailures: 0, outageMs: 0, baselineMs: 0 }
for (let seed = first; seed < first + count; seed++) {
  const scenario = scenarioOf(seed)
  const { violations, secondFailures, outageMs, baselineMs } = comparePair(scenario)
  total.outageMs += outageMs
  total.baselineMs += baselineMs
  if (violations.length + secondFailures.length === 0) continue
  total[violations.length > 0 ? "failed" : "secondFailures"]++
  console.log(
    [describeScenario(scenario), ...violations, ...secondFailures.map((text) => `${text} (second failure)`)].join(
      "\n  ",
    ),
  )
}
const seconds = (ms: number) => Math.round(ms / 1000)
console.log(`${count - total.failed - total.secondFailures} of ${count} pairs hold.`)
console.log(`${total.secondFailures} are worse after a second failure, a known limit. ${total.failed} fail otherwise.`)
console.log(`Total outage: ${seconds(total.outageMs)} s, with gossip alone ${seconds(total.baselineMs)} s.`)
// bench/README.md describes the known misses of the first 10,000 seeds. More than that is a regression.
process.exitCode = total.failed <= 3 && total.secondFailures <= 37 ? 0 : 1
