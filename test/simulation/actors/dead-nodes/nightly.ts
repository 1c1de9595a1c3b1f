// Runs the dead-node scenario for 10,000 seeds: `node test/simulation/actors/dead-nodes/nightly.ts [--seeds
// 1-10000]`. If an invariant is violated, it prints the injected faults and exits with 1.
import { fork } from "node:child_process"
import { once } from "node:events"
import { availableParallelism } from "node:os"
import { fileURLToPath } from "node:url"
import { parseArgs } from "node:util"
import "../../../support/crashes.ts"
import { getSeedRange } from "../../../support/seed.ts"
import { runScenario } from "./scenario.ts"

const { values } = parseArgs({
  options: { seeds: { type: "string", default: getSeedRange(10_000) }, worker: { type: "boolean", default: false } },
})
const [first = 1, last = first] = values.seeds.split("-").map(Number)

/** The actor systems of a scenario never stop, so only the end of the process frees them. */
const seedsPerProcess = 250

async function work(): Promise<void> {
  for (let seed = first; seed <= last; seed++) {
    const { faultLog, violation } = await runScenario(seed)
    if (violation === undefined) continue
    console.log([`seed ${seed}`, ...faultLog, violation].join("\n  "))
    process.exitCode = 1
  }
}

let next = first
async function serve(): Promise<void> {
  while (next <= last) {
    const seeds = `${next}-${Math.min(last, next + seedsPerProcess - 1)}`
    next += seedsPerProcess
    const [code] = await once(fork(fileURLToPath(import.meta.url), ["--worker", "--seeds", seeds]), "exit")
    console.log(`seeds ${seeds}: ${code === 0 ? "all rules held" : "FAILED"}`)
    if (code !== 0) process.exitCode = 1
  }
}

if (values.worker) await work()
else await Promise.all(Array.from({ length: availableParallelism() }, serve))
