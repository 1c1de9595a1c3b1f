import { execFile } from "node:child_process"
import { fileURLToPath } from "node:url"
import { promisify } from "node:util"
import { namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"

const live = requires(namespaces)
const program = fileURLToPath(new URL("./programs/older-kernel.ts", import.meta.url))

live("on a kernel before 4.20, incoming frames are received and outgoing ones are not", async (t) => {
  const run = `ip link set lo up && exec "${process.execPath}" "${program}"`
  const { stdout } = await promisify(execFile)("unshare", ["--net", "sh", "-c", run])
  t.deepEqual(JSON.parse(stdout), [0, 1])
})
