import { spawnSync } from "node:child_process"
import fs from "node:fs"
import test from "ava"
import { temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"

test("an old Node prints which version to install", (t) => {
  const pretend = `Object.defineProperty(process.versions, "node", { value: "24.24.0" })`
  const args = ["--import", `data:text/javascript,${encodeURIComponent(pretend)}`, "bin/troupe.mjs"]
  t.like(spawnSync(process.execPath, args, { encoding: "utf8" }), {
    status: 1,
    stderr: "Troupe needs Node 26 or newer, but this is Node 24.24.0. Install it from https://nodejs.org.\n",
  })
})

test("the command starts on Windows, which cannot replace a process, and passes its exit code on", (t) => {
  const pretend = encodeURIComponent(`Object.defineProperty(process, "platform", { value: "win32" })`)
  const run = (...args: readonly string[]) =>
    spawnSync(process.execPath, ["--import", `data:text/javascript,${pretend}`, ...args], { encoding: "utf8" })
  t.regex(run("bin/troupe.mjs", "config", "check", "-f", "examples/layer2.yaml").stdout, /valid/)
  t.regex(run("bin/troupe.mjs", "speaker", "--help").stdout, /--node-name/)
  t.is(run("bin/troupe.mjs", "speaker", "--no-such-flag").status, 1)
})

test("a command starts Node only once", (t) => {
  const note = `data:text/javascript,${encodeURIComponent(`console.log("started")`)}`
  const { stdout } = spawnSync(process.execPath, ["bin/troupe.mjs", "config", "check", "-f", "examples/layer2.yaml"], {
    encoding: "utf8",
    env: { ...process.env, NODE_OPTIONS: `--import=${note}` },
  })
  t.regex(stdout, /valid/)
  t.is(stdout.match(/^started$/gm)?.length, 1)
})

test("the command runs without a home, and root leaves no cache in a user's", (t) => {
  const run = (pretend: string, home: string) => {
    const args = ["--import", `data:text/javascript,${encodeURIComponent(pretend)}`, "bin/troupe.mjs", "--version"]
    t.is(spawnSync(process.execPath, args, { env: { HOME: home } }).status, 0)
    return fs.readdirSync(home)
  }
  const homeless = `import os from "node:os"; import module from "node:module"
    os.homedir = () => { throw new Error("ENOENT") }; module.syncBuiltinESMExports()`
  t.deepEqual(run(homeless, temporaryDirectory()), [])

  const home = temporaryDirectory()
  if (process.getuid?.() === 0) fs.chownSync(home, 54_321, 54_321)
  t.deepEqual(run("process.getuid = () => 0", home), [])
  t.deepEqual(run("", temporaryDirectory()), [".cache"])
})
