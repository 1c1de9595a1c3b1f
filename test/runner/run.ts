// Runs programs and ava for the stages, and counts their results.
import { spawn } from "node:child_process"
import { readdirSync } from "node:fs"
import path from "node:path"
import { createInterface } from "node:readline"

type OnLine = (line: string) => void

/** The environment of all programs. A stage may add to it for the later ones. */
export const env = { ...process.env }
// Every test file is a process. The cache saves each from stripping types again, but it makes coverage imprecise.
if (!env["NODE_V8_COVERAGE"]) env["NODE_COMPILE_CACHE"] ??= path.resolve("node_modules/.cache/compile")

export const settings = { hasSeveralStages: false }
export const counts = { passed: 0, failed: 0, skipped: 0 }
export const failures: string[] = []
const skipsByReason = new Map<string, number>()
const fileTimes: { readonly file: string; readonly seconds: number }[] = []

/** Runs a program that counts as one test. */
export async function runScript(...nodeArgs: readonly string[]): Promise<boolean> {
  const isOk = await runNode(nodeArgs, console.log)
  if (isOk) counts.passed++
  return isOk
}

export const runNode = (nodeArgs: readonly string[], onLine?: OnLine, moreEnv?: NodeJS.ProcessEnv): Promise<boolean> =>
  run(process.execPath, nodeArgs, onLine, moreEnv)

/** Runs a program and passes each line of its output to `onLine`. Resolves to true if it exits with 0. */
export async function run(
  program: string,
  programArgs: readonly string[],
  onLine: OnLine = printAndCount,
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

export async function runAva(avaArgs: readonly string[], moreEnv?: NodeJS.ProcessEnv): Promise<boolean> {
  const files = avaArgs.flatMap(listTestFiles)
  const total = files.length
  if (env["NODE_COMPILE_CACHE"] && total > 20) await runNode(["test/runner/fill-cache.ts", ...files])
  let finished = 0
  let report: string[] | undefined
  const onLine: OnLine = (line) => {
    // ava explains its failures after this rule.
    if (line.trim() === "─") report ??= []
    else if (line.trim() !== "") report?.push(line)
    // test/support/file-time.ts writes this line.
    const [, file, seconds] = /^finished (\S+) in ([\d.]+) s$/.exec(line) ?? []
    if (file === undefined) return printAndCount(line)
    fileTimes.push({ file, seconds: Number(seconds) })
    console.log(`[${++finished}/${Math.max(total, finished)}] ${line}`)
  }
  const isOk = await runNode(["test/runner/ava.ts", "--no-color", ...avaArgs], onLine, moreEnv)
  // In a long run, the reasons are far above the summary, and a CI system may keep only the end of a log.
  const isLongRun = total > 1 || settings.hasSeveralStages
  if (!isOk && isLongRun) failures.push(...(report ?? []).slice(0, 25).map((line) => line.slice(0, 160)))
  return isOk
}

export function listTestFiles(location: string): string[] {
  try {
    return readdirSync(location).flatMap((name) => listTestFiles(path.join(location, name)))
  } catch {
    return location.endsWith(".test.ts") ? [location] : []
  }
}

function printAndCount(line: string): void {
  console.log(line)
  if (/^\s+✔ /.test(line)) counts.passed++
  else if (/^\s+✘ /.test(line)) failures.push(line)
  else if (/^\s+- \[(skip|todo)\]/.test(line)) {
    const reason = /\(((?:needs|this kernel) .*)\)$/.exec(line)?.[1] ?? "see above"
    skipsByReason.set(reason, (skipsByReason.get(reason) ?? 0) + 1)
    counts.skipped++
  }
  const failed =
    /^\s+(\d+) ((?:test|hook)s? failed|tests? remained pending|uncaught exception|unhandled rejection)/.exec(line)
  if (failed) counts.failed += Number(failed[1])
}

export function printSummary(hint: string | undefined): void {
  if (fileTimes.length > 20) {
    console.log("Slowest files:")
    const slowest = fileTimes.sort((a, b) => b.seconds - a.seconds).slice(0, 10)
    for (const { file, seconds } of slowest) console.log(`${seconds.toFixed(0).padStart(6)} s  ${file}`)
  }
  for (const [reason, count] of skipsByReason) console.log(`Skipped ${count}: ${reason}`)
  for (const line of failures) console.log(line)
  if (hint !== undefined) console.log(hint)
  console.log(`${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`)
}
