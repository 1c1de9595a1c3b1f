// Runs tests in stages and ends with one line: "N passed, N failed, N skipped". A failure does not stop later stages.
//
//   npm test                    static checks and unit tests
//   npm test -- --changed       the type check, and the tests of what differs from main
//   npm test -- --long          simulations, and tests with processes, real sockets or timers; they need only Node, too
//   npm test -- --real          integration and end-to-end tests
//   npm run test:all            all three
//   npm run nightly [-- STAGE…] long runs; all stages, or those named
//   npm test -- PATH… [FLAG…]   only these files or directories; flags go to ava
import { randomInt } from "node:crypto"
import { printReport } from "./report.ts"
import { env, report, runAva, writeReport } from "./run.ts"
import {
  allCores,
  changedStages,
  longStages,
  nightlyStages,
  quickStages,
  realStages,
  type Stages,
  twoFiles,
} from "./stages.ts"

const moreTests = `More tests (see test/README.md):
  npm test -- --long    simulations, and tests with processes or sockets
  npm run test:all      also real routers, labs and Kubernetes; needs root
  npm run test:kernel   VLAN, VRF and other features, in a virtual machine
  npm run coverage      the tests that need only Node, with a coverage report`

const args = process.argv.slice(2)
if (args[0] === "--nightly") {
  env["TROUPE_TEST_NIGHTLY"] = "1"
  env["TROUPE_TEST_SEED"] ??= String(randomInt(2 ** 31))
  console.log(`TROUPE_TEST_SEED=${env["TROUPE_TEST_SEED"]}`)
}

for (const [name, runStage] of Object.entries(selectStages())) {
  const startMs = performance.now()
  const failedBefore = report.failed
  console.log(`== ${name}`)
  const isOk = await runStage()
  if (!isOk) report.failures.push(`${name} failed.`)
  if (!isOk && report.failed === failedBefore) report.failed++
  const time = `${name}: ${Math.round((performance.now() - startMs) / 1000)} s`
  report.stageTimes.push(time)
  console.log(`== ${time}\n`)
}
printReport(report, args.length === 0 ? moreTests : undefined)
writeReport(report)
process.exitCode = report.failed === 0 ? 0 : 1

function selectStages(): Stages {
  if (args.length === 0) return quickStages
  if (args.join() === "--all") return { ...quickStages, ...longStages, ...realStages }
  if (args.join() === "--changed") return changedStages
  if (args.join() === "--long") return longStages
  if (args.join() === "--real") return realStages
  if (args[0] === "--nightly") return selectNightly(args.slice(1))
  const hasPath = args.some((arg) => !arg.startsWith("-"))
  const limit = args.some((arg) => /^(-c|--concurrency)\b/.test(arg))
    ? []
    : [args.some((arg) => /test\/(integration|e2e)/.test(arg)) ? twoFiles : allCores]
  return { Tests: () => runAva([...(hasPath ? [] : ["test/unit"]), ...args, ...limit]) }
}

function selectNightly(names: readonly string[]): Stages {
  const unknown = names.find((name) => !Object.hasOwn(nightlyStages, name))
  if (unknown !== undefined) {
    console.error(`There is no nightly stage "${unknown}". Available: ${Object.keys(nightlyStages).join(", ")}.`)
    process.exit(2)
  }
  return names.length === 0
    ? nightlyStages
    : Object.fromEntries(names.map((name) => [name, nightlyStages[name] as Stages[string]]))
}
