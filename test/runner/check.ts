// The static checks, all of them even when one fails: types, lint, format, dead code, import direction, paths.
// `npm run check -- types lint` runs only those named.
import { execFile } from "node:child_process"
import { availableParallelism } from "node:os"

// Unchanged files are not checked again.
const typesCache = ["--incremental", "--tsBuildInfoFile", "node_modules/.cache/types.tsbuildinfo"]

// tsc and the linter are Go programs that run side by side. Each of their threads works out the same types again.
const threads = String(Math.ceil(availableParallelism() / 2))
const goEnvironment = { GOMAXPROCS: threads, GOGC: "400" }

const checks: Readonly<Record<string, readonly string[]>> = {
  types: ["node_modules/typescript/bin/tsc", "--noEmit", "--checkers", threads, ...typesCache],
  // Only browser code may use the DOM types.
  "types-in-browser": ["node_modules/typescript/bin/tsc", "--noEmit", "--project", "command/ui/web/page"],
  lint: ["node_modules/oxlint/bin/oxlint", "--type-aware", "--deny-warnings"],
  format: ["node_modules/@biomejs/biome/bin/biome", "format", "."],
  "dead-code": ["node_modules/knip/bin/knip.js"],
  imports: [
    "node_modules/dependency-cruiser/bin/dependency-cruiser.mjs",
    "--config",
    ".dependency-cruiser.cjs",
    "--output-type",
    "err",
    ".",
  ],
  paths: ["test/runner/check-paths.ts"],
}

const wanted = process.argv.slice(2)
const queue = Object.keys(checks).filter((name) => wanted.length === 0 || wanted.includes(name))
await Promise.all(Array.from({ length: availableParallelism() }, runQueued))

async function runQueued(): Promise<void> {
  for (let name = queue.shift(); name !== undefined; name = queue.shift()) {
    const { ok, output } = await run(checks[name] ?? [])
    console.log(ok ? `ok     ${name}` : `FAILED ${name}\n${output.trimEnd()}`)
    if (!ok) process.exitCode = 1
  }
}

function run(command: readonly string[]): Promise<{ readonly ok: boolean; readonly output: string }> {
  const options = { env: { ...goEnvironment, ...process.env, NO_COLOR: "1" }, maxBuffer: Infinity }
  return new Promise((resolve) => {
    execFile(process.execPath, command, options, (error, stdout, stderr) =>
      resolve({ ok: !error, output: stdout + stderr }),
    )
  })
}
