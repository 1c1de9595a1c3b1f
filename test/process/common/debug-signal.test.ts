import { spawn } from "node:child_process"
import fs from "node:fs"
import { text } from "node:stream/consumers"
import { linux } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"

const test = requires(linux)

/**
 * Runs Node, which signals itself before the program loads, and again when the program exits. Returns for each of the two
 * moments whether a debugger is open.
 */
async function signalTwice(...args: readonly string[]): Promise<string> {
  const probe = `
    import { url } from "node:inspector"
    import { writeSync } from "node:fs"
    process.debugPort = 0
    const signal = () => {
      process.kill(process.pid, "SIGUSR1")
      for (let waits = 0; waits < 100 && url() === undefined; waits++)
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10)
      writeSync(3, url() === undefined ? "closed " : "open ")
    }
    signal()
    process.on("exit", signal)`
  const child = spawn(process.execPath, [`--import=data:text/javascript,${encodeURIComponent(probe)}`, ...args], {
    stdio: ["ignore", "ignore", "ignore", "pipe"],
  })
  return text(child.stdio[3] as NodeJS.ReadableStream)
}

for (const command of ["speaker", "frr-metrics"])
  test(`without the flag, ${command} closes a debugger that opened while it loaded, and no signal opens another`, async (t) => {
    t.regex(await signalTwice("command/cli/main.ts", command, "--help"), /^\w+ closed $/)
  })

test("a signal while the launcher loads leaves no debugger open", async (t) => {
  t.regex(await signalTwice("bin/troupe.mjs", "config", "check", "-f", "examples/layer2.yaml"), /^\w+ closed $/)
})

test("every Node process that the program starts has the flag", (t) => {
  const sources = fs.globSync("{actors,command,daemon,kubernetes,lab,supervision}/**/*.ts")
  const starters = sources.filter((file) => /process\.execPath[,\]]|\bfork\(/.test(fs.readFileSync(file, "utf8")))
  t.deepEqual(
    starters.filter((file) => !fs.readFileSync(file, "utf8").includes("noDebugSignalFlag")).sort(),
    // These two start the command, which protects itself.
    ["lab/privileges.ts", "lab/processes.ts"],
  )
})
