import test from "ava"
import fs from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import { createJsonLogger } from "../../../daemon/logging.ts"

test("each line is one JSON object, and lines below the log level are dropped", (t) => {
  const file = path.join(fs.mkdtempSync(path.join(tmpdir(), "troupe-log-")), "log")
  const fd = fs.openSync(file, "w")
  const log = createJsonLogger("info", fd)
  const itself: Record<string, unknown> = { service: "a/b" }
  itself["itself"] = itself
  log.debug("too much")
  log.info("first\nline", { error: new Error("why"), sequence: 2n ** 60n, absent: undefined })
  log.error("second", itself)
  fs.closeSync(fd)
  const lines = fs.readFileSync(file, "utf8").trimEnd().split("\n")
  t.is(lines.length, 2)
  const [first, second] = lines.map((line) => JSON.parse(line) as Record<string, unknown>)
  t.deepEqual(Object.keys(first ?? {}), ["level", "ts", "caller", "error", "sequence", "msg"])
  t.like(first, { level: "info", msg: "first\nline", error: "why", sequence: "1152921504606846976" })
  t.regex(String(first?.["caller"]), /^logging\.test\.ts:\d+$/)
  t.like(second, { level: "error", msg: "second", service: "a/b" })
  fs.rmSync(path.dirname(file), { recursive: true })
})
