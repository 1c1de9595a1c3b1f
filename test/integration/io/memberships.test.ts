import { execFile } from "node:child_process"
import { fileURLToPath } from "node:url"
import { promisify } from "node:util"
import { namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"

const live = requires(namespaces)
const program = fileURLToPath(new URL("./programs/many-groups.ts", import.meta.url))

live("a node with thousands of IPv6 service addresses joins the group of each", async (t) => {
  const { stdout } = await promisify(execFile)("unshare", ["--net", process.execPath, program, "2500"])
  t.deepEqual(JSON.parse(stdout), { refused: 0, during: 2500, after: 0 })
})
