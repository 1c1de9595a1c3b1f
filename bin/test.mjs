// `npm test`: the static checks, then ava, then one closing line "N passed, N failed, N skipped".
// ava prints its counts on several lines and leaves some out; people and CI want one.
// `npm test -- test/unit/config` runs only what matches, without the static checks.
import { spawn } from "node:child_process"
import { readdirSync } from "node:fs"
import { createInterface } from "node:readline"
import { nodeProgram } from "./with-node.mjs"

const args = process.argv.slice(2)
const { executable, env } = nodeProgram()
env.NODE_COMPILE_CACHE ??= `${process.cwd()}/node_modules/.cache/compile`
const done = (child) => new Promise((resolve) => child.on("close", (code) => resolve(code ?? 1)))

if (args.length === 0) {
  const code = await done(spawn(executable, ["bin/check.mjs"], { stdio: "inherit", env }))
  if (code !== 0) {
    console.log("0 passed, 1 failed, 0 skipped")
    process.exit(1)
  }
}

const count = { passed: 0, failed: 0, skipped: 0 }
const clusters = "test/e2e/cluster"
let worst = 0
for (const patterns of args.length > 0 ? [args] : everything()) worst = (await run(patterns)) || worst
console.log(`${count.passed} passed, ${count.failed} failed, ${count.skipped} skipped`)
process.exit(worst)

/** Tests with a whole Kubernetes would slow down all others, so they come last. Two clusters at a time mostly wait. */
function everything() {
  const others = [
    "test/unit",
    "test/simulation",
    "test/integration",
    ...readdirSync("test/e2e").map((name) => `test/e2e/${name}`),
  ]
  return [others.filter((name) => name !== clusters), [clusters]]
}

/** Adds to the counts, and gives ava's exit code. */
async function run(patterns) {
  const before = count.failed
  const ava = spawn(executable, ["node_modules/ava/entrypoints/cli.js", "--no-color", ...patterns], {
    stdio: ["ignore", "pipe", "inherit"],
    env,
  })
  // Ctrl-C reaches both by itself.
  const end = () => {
    ava.once("close", () => process.exit(1))
    ava.kill("SIGTERM")
  }
  process.once("SIGTERM", end)
  const closed = done(ava)
  for await (const line of createInterface({ input: ava.stdout })) {
    console.log(line)
    if (/^\s+✔ /.test(line)) count.passed++
    else if (/^\s+- \[(skip|todo)\]/.test(line)) count.skipped++
    else {
      const found = /^\s+(\d+) (tests? failed|uncaught exceptions?|unhandled rejections?)/.exec(line)
      if (found) count.failed += Number(found[1])
    }
  }
  const code = await closed
  process.removeListener("SIGTERM", end)
  if (code !== 0 && count.failed === before) count.failed++
  return code
}
