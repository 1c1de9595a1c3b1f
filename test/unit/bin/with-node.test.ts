import { spawnSync } from "node:child_process"
import test from "ava"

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
  t.is(run("bin/with-node.mjs", "--eval", "process.exit(2)").status, 2)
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
