// ava loads this module before each test file. bin/test.mjs turns its output into progress and a list of the slowest files.
import path from "node:path"
import { fileURLToPath } from "node:url"
import ava from "ava"

const file = path.relative(process.cwd(), fileURLToPath(ava.meta.file))
process.once("exit", () => console.log(`finished ${file} in ${process.uptime().toFixed(1)} s`))
