// ava loads this module before each test file. bin/test.mjs turns its output into progress and a list of the slowest files.
import path from "node:path"
import { fileURLToPath } from "node:url"
import ava from "ava"

const file = path.relative(process.cwd(), fileURLToPath(ava.meta.file))
process.once("exit", () => console.log(`finished ${file} in ${process.uptime().toFixed(1)} s`))

// ava's idle timeout is lost if it expires within the `t.timeout()` of any earlier test, so a hung file could block the run forever.
const limitMinutes = /^test.(unit|simulation|process)/.test(file) ? 15 : 40
setTimeout(() => {
  throw new Error(`${file} did not finish within ${limitMinutes} minutes.`)
}, limitMinutes * 60_000).unref()
