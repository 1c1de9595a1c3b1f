// Plays the allocator's chaos for many seeds: `node test/simulation/actors/allocator/nightly.ts [--seeds 1-1000]`.
// It prints each broken promise, and then exits with 1.
import { parseArgs } from "node:util"
import "../../../support/crashes.ts"
import { getSeedRange } from "../../../support/seed.ts"
import { playChaos } from "./chaos.ts"

const { values } = parseArgs({ options: { seeds: { type: "string", default: getSeedRange(1000) } } })
const [first = 1, last = first] = values.seeds.split("-").map(Number)
const totals = { revisions: 0, assigned: 0, lost: 0, retained: 0 }
let failed = 0
for (let seed = first; seed <= last; seed++) {
  const { violations, counts } = await playChaos(seed)
  for (const name of ["revisions", "assigned", "lost", "retained"] as const) totals[name] += counts[name]
  for (const violation of violations) console.log(`seed ${seed}, ${violation}`)
  if (violations.length > 0) failed++
}
console.log(`${failed} of ${last - first + 1} seeds failed`, totals)
process.exitCode = failed > 0 ? 1 : 0
