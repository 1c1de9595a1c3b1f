// ava loads this module before each test file. It reports the file's time, for test/runner/run.ts, and ends a file that hangs.
import type { ChildProcess } from "node:child_process"
import { subscribe } from "node:diagnostics_channel"
import path from "node:path"
import { fileURLToPath } from "node:url"
import ava, { registerCompletionHandler } from "ava"

const file = path.relative(process.cwd(), fileURLToPath(ava.meta.file))
process.once("exit", () => console.log(`finished ${file} in ${process.uptime().toFixed(1)} s`))

// ava's idle timeout is lost if it expires within the `t.timeout()` of any earlier test, so a hung file could block the run forever.
failAfter(/^test.(unit|simulation|process)/.test(file) ? 15 : 40, "of its start")
// A test that timed out never reaches its `finally`, so its servers keep the process alive.
registerCompletionHandler(() => failAfter(2, "of its last test"))

// The programs of a file that was ended would disturb later files.
const children = new Set<ChildProcess>()
subscribe("child_process", (message) => {
  const { process: child } = message as { process: ChildProcess }
  children.add(child.once("exit", () => children.delete(child)))
})
process.once("exit", (code) => {
  if (code !== 0) for (const child of children) if (child.pid !== undefined) child.kill()
})

function failAfter(minutes: number, since: string): void {
  setTimeout(() => {
    throw new Error(`${file} did not finish within ${minutes} minutes ${since}.`)
  }, minutes * 60_000).unref()
}
