// Compares heartbeats with gossip alone: `node test/simulation/cluster/liveness/nightly.ts [--seeds 1-3000]`.
// Overlapping faults can cost one more failover by bad luck. So only `failures` fail a seed, and the rest counts in the totals.
// So does the outage of a router that has missed a defense, because cluster/liveness/README.md promises it no reminder.
// A night can be red although nothing has changed: in seed 1006267537, all three nodes have a fault of their link within 5 s.
import { parseArgs } from "node:util"
import { comparePair, cutClients, describeScenario, prolong, scenarioOf } from "../../../support/liveness/pairs.ts"
import { getSeedRange } from "../../../support/seed.ts"

const { values } = parseArgs({ options: { seeds: { type: "string", default: getSeedRange(3000) } } })
const [first = 1, last = first] = values.seeds.split("-").map(Number)
const total = { outageMs: 0, baselineMs: 0, moves: 0, baselineMoves: 0 }
const counts = { failed: 0, longer: 0, moved: 0, stranded: 0 }
const worst = { excessMs: 0, lateMs: 0 }
for (let seed = first; seed <= last; seed++) {
  const scenario = cutClients(prolong(scenarioOf(seed)))
  const pair = comparePair(scenario)
  for (const name of ["outageMs", "baselineMs", "moves", "baselineMoves"] as const) total[name] += pair[name]
  if (pair.moves > pair.baselineMoves) counts.moved++
  if (pair.isStranded) counts.stranded++
  if (pair.excessMs > 0) counts.longer++
  for (const name of ["excessMs", "lateMs"] as const) worst[name] = Math.max(worst[name], pair[name])
  if (pair.failures.length === 0) continue
  counts.failed++
  console.log([describeScenario(scenario), ...pair.failures.map((text) => `FAILED: ${text}`)].join("\n  "))
}
const seconds = (ms: number) => `${(ms / 1000).toFixed(1)} s`
console.log(
  `${counts.failed} of ${last - first + 1} pairs fail. A client is late for at most ${seconds(worst.lateMs)}.`,
)
console.log(
  `${counts.longer} pairs have a longer outage than with gossip alone, by at most ${seconds(worst.excessMs)}.`,
)
console.log(`In ${counts.stranded} pairs, the router has missed a defense and keeps another node than the owner.`)
console.log(`Total outage: ${seconds(total.outageMs)}, with gossip alone ${seconds(total.baselineMs)}.`)
console.log(`Moves: ${total.moves}, with gossip alone ${total.baselineMoves}. ${counts.moved} pairs have more moves.`)
// The totals of a few seeds are luck too.
const isWorse = last - first >= 1000 && (total.outageMs > total.baselineMs || total.moves > total.baselineMoves)
if (isWorse) console.log("FAILED: in total, heartbeats do worse than gossip alone.")
process.exitCode = counts.failed > 0 || isWorse ? 1 : 0
