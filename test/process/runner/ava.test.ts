import { spawnSync } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import test, { type ExecutionContext } from "ava"
import { killProcess } from "../../../lab/run.ts"
import { childEnvironment } from "../../support/child-environment.ts"
import { temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"
import { eventually } from "../../support/until.ts"

/** Runs one test, which first starts `program` with the test's own output. Returns the result, and the program's log. */
function runWithProgram(t: ExecutionContext, program: string, body: string) {
  const cwd = temporaryDirectory()
  const readLog = () => fs.readFileSync(`${cwd}/log`, "utf8")
  t.teardown(() => {
    if (!readLog().endsWith("ended")) killProcess(Number(readLog()))
  })
  const ava = { require: [path.resolve("test/support/file-time.ts")], workerThreads: false }
  fs.writeFileSync(`${cwd}/package.json`, JSON.stringify({ type: "module", ava }))
  fs.mkdirSync(`${cwd}/node_modules`)
  fs.symlinkSync(path.resolve("node_modules/ava"), `${cwd}/node_modules/ava`)
  const script = `${program}; fs.writeFileSync("log", String(process.pid)); console.log(); setInterval(() => 0, 1000)`
  fs.writeFileSync(
    `${cwd}/test.js`,
    `import { spawn } from "node:child_process"
    import { once } from "node:events"
    import test from "ava"
    test("hangs", async (t) => {
      const child = spawn(process.execPath, ["-e", ${JSON.stringify(script)}], { stdio: ["ignore", "pipe", "inherit"] })
      await once(child.stdout, "data")
      ${body}
      await new Promise(() => {})
    })`,
  )
  const options = { cwd, env: childEnvironment, encoding: "utf8", timeout: 60_000 } as const
  return { ...spawnSync(process.execPath, [path.resolve("test/runner/ava.ts")], options), readLog }
}

test.serial("a run ends although a crashed file left a process that holds its output", (t) => {
  const crash = 'setImmediate(() => { throw new Error("crashed") })'
  const { status, stdout } = runWithProgram(t, 'process.on("SIGTERM", () => 0)', crash)
  t.is(status, 1)
  t.regex(stdout, /1 uncaught exception/)
})

test.serial("a file that outlives its last test is ended, and so are its programs", async (t) => {
  const program = 'process.on("SIGTERM", () => (fs.writeFileSync("log", "ended"), process.exit()))'
  // The file's timers run a thousand times faster from here on.
  const timeOut = "t.timeout(1); const real = setTimeout; globalThis.setTimeout = (run, ms) => real(run, ms / 1000)"
  const { status, stdout, readLog } = runWithProgram(t, program, timeOut)
  t.is(status, 1)
  t.regex(stdout, /test\.js did not finish within 2 minutes of its last test/)
  await eventually(t, (t) => t.is(readLog(), "ended"))
})

test.serial("the report counts ava's events, whatever a test prints, and the gate refuses a skip", (t) => {
  const cwd = temporaryDirectory()
  fs.mkdirSync(`${cwd}/node_modules`)
  fs.symlinkSync(path.resolve("node_modules/ava"), `${cwd}/node_modules/ava`)
  fs.writeFileSync(`${cwd}/package.json`, JSON.stringify({ type: "module" }))
  const config = JSON.stringify(path.resolve("test/runner/ava.config.mjs"))
  fs.writeFileSync(
    `${cwd}/ava.config.js`,
    `import all from ${config}; export default { ...all, files: ["*.test.js"], extensions: ["js"], require: [] }`,
  )
  const write = (name: string, body: string) =>
    fs.writeFileSync(`${cwd}/${name}.test.js`, `import test from "ava"\n${body}`)
  write(
    "a",
    `test("passes", (t) => { console.log("  ✔ another"); t.is(process.env.TROUPE_TEST_REPORT, undefined) })
    test("fails", (t) => t.is("mine", "yours"))
    test.skip("allowed (this kernel has no VRF devices)", () => {})
    test.skip("refused (needs bird)", () => {})`,
  )
  write("b", `test.before(() => { throw new Error("no lab") }); test("never runs", (t) => t.pass())`)
  const env = { ...childEnvironment, TROUPE_TEST_REPORT: `${cwd}/1.json` }
  const run = (file: string, ...args: readonly string[]) =>
    spawnSync(process.execPath, [path.resolve("test/runner", file), ...args], { cwd, env, encoding: "utf8" })

  t.is(run("ava.ts").status, 1)
  const { status, stdout } = run("totals.ts", cwd, "1", "5", "npm ci", "1", "9", "npm test")
  t.is(status, 1)
  for (const part of [/a\.test\.js:3 › fails\n.*'mine'/, /no lab/, /Failed: npm ci/, /Must not be skipped: refused/])
    t.regex(stdout, part)
  t.regex(stdout, /^1 passed, 4 failed, 1 skipped\n$/m)
})
