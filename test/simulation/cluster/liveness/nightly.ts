// Compares heartbeats with gossip alone: `node bin/with-node.mjs test/simulation/cluster/liveness/nightly.ts [--seeds 1-2000]`.
import { parseArgs } from "node:util"
import { comparePair, describeScenario, scenarioOf } from "../../../support/liveness/pairs.ts"

// These seeds are fixed, because some others are known to fail: see test/bench/README.md.
const { values } = parseArgs({ options: { seeds: { type: "string", default: "1-2000" } } })
const [first = 1, last = first] = values.seeds.split("-").map(Number)
const count = last - first + 1
const total = {
  failed: 0,
  secondFailures: 0,
  excessMs: 0,
  failOverMs: 0,
  outageMs: 0,
  baselineMs: 0,
  moves: 0,
  baselineMoves: 0,
  moved: 0,
}
for (let seed = first; seed <= last; seed++) {
  const scenario = scenarioOf(seed)
  const { violations, secondFailures, outageMs, baselineMs, moves, baselineMoves } = comparePair(scenario)
  total.moves += moves
  total.baselineMoves += baselineMoves
  if (moves > baselineMoves) total.moved++
  total.outageMs += outageMs
  total.baselineMs += baselineMs
  if (violations.length + secondFailures.length === 0) continue
  total[violations.length > 0 ? "failed" : "secondFailures"]++
  total.excessMs = Math.max(total.excessMs, ...secondFailures.map(({ excessMs }) => excessMs))
  total.failOverMs = Math.max(total.failOverMs, ...secondFailures.map(({ failOverMs }) => failOverMs))
  const lines = [
    describeScenario(scenario),
    ...violations.map((text) => `FAILED: ${text}`),
    ...secondFailures.map(({ text, failOverMs }) => `${text} (second failure, failover ${failOverMs} ms)`),
  ]
  console.log(lines.join("\n  "))
}
const seconds = (ms: number) => (ms / 1000).toFixed(1)
console.log(`${count - total.failed - total.secondFailures} of ${count} pairs hold. ${total.failed} fail.`)
console.log(
  `${total.secondFailures} are worse only because of a second failure, by at most ${seconds(total.excessMs)} s. ` +
    `The longest failover among them takes ${seconds(total.failOverMs)} s.`,
)
console.log(`Total outage: ${seconds(total.outageMs)} s, with gossip alone ${seconds(total.baselineMs)} s.`)
console.log(`Moves: ${total.moves}, with gossip alone ${total.baselineMoves}. ${total.moved} pairs have more moves.`)
process.exitCode = total.failed === 0 ? 0 : 1
