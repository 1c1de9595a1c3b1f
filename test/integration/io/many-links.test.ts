import { execFile } from "node:child_process"
import { fileURLToPath } from "node:url"
import { promisify } from "node:util"
import { namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"

const program = fileURLToPath(new URL("./programs/many-links.ts", import.meta.url))

requires(namespaces)(
  "each of forty interfaces receives, and an event reads only its own link or address",
  async (t) => {
    const { stdout } = await promisify(execFile)("unshare", ["--net", process.execPath, program])
    t.deepEqual(JSON.parse(stdout), { received: 40, isCurrent: true, reread: ["a1", "new"], rereadAddresses: 1 })
  },
)
