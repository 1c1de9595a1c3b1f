// Times the command's start beside kubectl's, from the package's bundle and from this checkout. Needs bash.
//
//   node test/bench/start.ts [--runs 5]
import { execFileSync } from "node:child_process"
import fs from "node:fs"
import os from "node:os"
import path from "node:path"
import { getProgramPath } from "../dev-cluster/programs/build.ts"
import { bundledTroupe } from "../support/bundled/program.ts"
import { describeMachine, median, printTable } from "./bgp/statistics.ts"
import { parseBenchOptions } from "./support/arguments.ts"

const { runs } = parseBenchOptions({ runs: 5 })
const project = path.resolve(import.meta.dirname, "../..")
using home = fs.mkdtempDisposableSync(path.join(os.tmpdir(), "troupe-start-"))
await bundledTroupe("Troupe", project, `${home.path}/package`)
fs.cpSync(`${project}/bin`, `${home.path}/package/bin`, { recursive: true })

const programs = [
  [await getProgramPath("kubectl")],
  ...[`${home.path}/package`, project].map((root) => [process.execPath, `${root}/bin/troupe.mjs`]),
]

/** GNU time counts only hundredths of a second. */
function measureCpuMs(command: readonly string[]): number {
  const script = `TIMEFORMAT='%3U %3S'; { time "$@" &>/dev/null; } 2>&1`
  const times = execFileSync("bash", ["-c", script, "bash", ...command], { encoding: "utf8", env: { HOME: home.path } })
  return times.split(" ").reduce((sum, seconds) => sum + 1000 * Number(seconds), 0)
}

const rows = ["version --client", "--help", "__complete ex"].map((words) => {
  const measureAll = () => programs.map((program) => measureCpuMs([...program, ...words.split(" ")]))
  // The first run fills the checkout's cache.
  const [, ...samples] = Array.from({ length: runs + 1 }, measureAll)
  const [baseline = 0, ...own] = programs.map((_, i) => median(samples.map((sample) => sample[i] ?? 0)))
  return [words, baseline.toFixed(0), ...own.map((ms) => (ms / baseline).toFixed(2))]
})
console.log(`${describeMachine()}; medians of ${runs}`)
printTable(["", "kubectl, CPU ms", "package, ratio", "checkout, ratio"], rows)
