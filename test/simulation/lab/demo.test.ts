import fs from "node:fs"
import test from "ava"
import { getLabDirectory } from "../../../command/admin/connect/local-labs.ts"
import { troupe } from "../../support/lab/support.ts"

test("with Node alone, the demo runs on the simulated network and reports that", async (t) => {
  const name = `sim${process.pid}`
  const { code, out } = await troupe(["lab", "--script", "demo", "--name", name], { path: "/nowhere" }).ended
  t.is(code, 0, out)
  t.regex(out, /simulated network.*\nFor real packets, /)
  t.regex(out, /resolve 2001:db8:1::200 from the client: NDP reply from node-\d/)
  t.regex(out, /address 192\.0\.2\.200 moved from node-\d to node-\d/)
  t.false(fs.existsSync(getLabDirectory(name)))
})
