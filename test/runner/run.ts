// Runs programs and ava for the stages, and counts their results.
import { spawn } from "node:child_process"
import { mkdtempDisposableSync, readdirSync } from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import { createInterface } from "node:readline"
import { addReport, claimReportFile, createReport } from "./report.ts"

type OnLine = (line: string) => void

export const writeReport = claimReportFile()

/** The environment of all programs. A stage may add to it for the later ones. */
export const env = { ...process.env }
// Every test file is a process. The cache saves each from stripping types again, but it makes coverage imprecise.
if (!env["NODE_V8_COVERAGE"]) env["NODE_COMPILE_CACHE"] ??= path.resolve("node_modules/.cache/compile")

export const report = createReport()

/** Runs a program that counts as one test. */
export async function runScript(...nodeArgs: readonly string[]): Promise<boolean> {
  const isOk = await runNode(nodeArgs)
  if (isOk) report.passed++
  return isOk
}

export const runNode = (nodeArgs: readonly string[], onLine?: OnLine, moreEnv?: NodeJS.ProcessEnv): Promise<boolean> =>
  run(process.execPath, nodeArgs, onLine, moreEnv)

/** Runs a program and passes each line of its output to `onLine`. Resolves to true if it exits with 0. */
async function run(
  program: string,
  programArgs: readonly string[],
  onLine: OnLine = console.log,
  moreEnv: NodeJS.ProcessEnv = {},
): Promise<boolean> {
  const child = spawn(program, programArgs, { stdio: ["ignore", "pipe", "pipe"], env: { ...env, ...moreEnv } })
  // Ctrl-C reaches the child through the process group. SIGTERM must be forwarded.
  const terminate = () => {
    child.once("close", () => process.exit(1))
    child.kill("SIGTERM")
  }
  process.once("SIGTERM", terminate)
  for (const input of [child.stdout, child.stderr]) createInterface({ input }).on("line", onLine)
  const code = await new Promise((resolve) => child.on("close", resolve))
  process.removeListener("SIGTERM", terminate)
  return code === 0
}

/** Runs a program that writes a report, and adds that to this run's. */
export async function runReporting(
  program: string,
  programArgs: readonly string[],
  onLine?: OnLine,
  moreEnv?: NodeJS.ProcessEnv,
): Promise<boolean> {
  using folder = mkdtempDisposableSync(path.join(tmpdir(), "troupe-report-"))
  const file = path.join(folder.path, "report.json")
  const isOk = await run(program, programArgs, onLine, { ...moreEnv, TROUPE_TEST_REPORT: file })
  addReport(report, file)
  return isOk
}

export async function runAva(avaArgs: readonly string[], moreEnv?: NodeJS.ProcessEnv): Promise<boolean> {
  const files = avaArgs.flatMap(listTestFiles)
  const total = files.length
  if (env["NODE_COMPILE_CACHE"] && total > 20) await runNode(["test/runner/fill-cache.ts", ...files])
  let finished = 0
  const onLine: OnLine = (line) => {
    // Both notices are about `observeRun`. ava's version is pinned, and a test of the runner fails if that hook changes.
    if (/⚠ (Experiments are enabled|Using configuration from)/.test(line)) return
    // test/support/file-time.ts writes this line.
    const [, file, seconds] = /^finished (\S+) in ([\d.]+) s$/.exec(line) ?? []
    if (file === undefined) return console.log(line)
    report.fileTimes.push({ file, seconds: Number(seconds) })
    console.log(`[${++finished}/${Math.max(total, finished)}] ${line}`)
  }
  const ava = ["test/runner/ava.ts", "--config=test/runner/ava.config.mjs", "--no-color"]
  return runReporting(process.execPath, [...ava, ...avaArgs], onLine, moreEnv)
}

export function listTestFiles(location: string): string[] {
  try {
    return readdirSync(location).flatMap((name) => listTestFiles(path.join(location, name)))
  } catch {
    return location.endsWith(".test.ts") ? [location] : []
  }
}
