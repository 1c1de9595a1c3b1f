import test from "ava"
import { collectDaemon, type DebugTransport } from "../../../../command/cli/collect/daemons.ts"

test("the pages of a status end at the daemon's share of the archive, and the gap is reported", async (t) => {
  let pages = 0
  const get: DebugTransport["get"] = async (path) => ({
    status: 200,
    body: path.startsWith("/debug/status") ? JSON.stringify({ continue: `a/${++pages}` }).padEnd(1_000) : "",
  })
  const { files, failures } = await collectDaemon({ name: "node-1", transports: [{ name: "test", get }] }, 3_500)
  t.is(pages, 3)
  t.true("status-3.json" in files && "history.json" in files)
  t.regex(failures.join(), /only part of the speaker's status was collected\. Service a\/3 /)
})
