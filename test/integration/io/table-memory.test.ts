import { execFileSync } from "node:child_process"
import { fileURLToPath } from "node:url"
import { namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"

requires(namespaces)("writing the table of 10,000 addresses takes a tenth of a speaker's memory limit at most", (t) => {
  const program = fileURLToPath(new URL("./programs/table-memory.ts", import.meta.url))
  const printed = execFileSync("unshare", ["--net", process.execPath, "--max-semi-space-size=1", program])
  t.true(Number(printed.toString()) <= 32, `${printed.toString().trim()} MiB`)
})
