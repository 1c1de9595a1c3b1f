// A tenant's annotation must not control the reader's terminal or flood a log.
import test from "ava"
import { execFile } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import { stringify } from "yaml"
import { createJsonLogger } from "../../../daemon/logging.ts"
import { temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"
import { machines, pool, service } from "../../support/cli/small-cluster.ts"

/** Clears the screen with 7-bit and 8-bit escapes, sets the title, reverses the text direction, and is very long. */
const hostile = `\u001b[2J\u009b2J\u001b]0;title\u0007\r\u202e${"x".repeat(240_000)}`
const acts = /(?![\n\t])[\p{Cc}\p{Bidi_Control}]/u

test("explain and plan print untrusted text as readable plain lines", async (t) => {
  const directory = temporaryDirectory()
  const annotations = {
    "metallb.io/loadBalancerIPs": hostile,
    "metallb.io/address-pool": hostile,
    "metallb.io/ip-allocated-from-pool": `${hostile}\nService default/web is fine`,
  }
  const objects = [...machines, pool("a", ["10.0.0.0/24"]), service("web", { annotations })]
  fs.writeFileSync(path.join(directory, "all.yaml"), objects.map((object) => stringify(object)).join("---\n"))
  for (const output of ["text", "json"]) {
    const args = ["bin/troupe.mjs", "explain", "service", "default/web", "--state", directory, "-o", output]
    const out = await new Promise<string>((resolve) =>
      execFile(process.execPath, args, { maxBuffer: 1e8 }, (_, out) => resolve(out)),
    )
    t.regex(out, /\\u001b\[2J/)
    t.notRegex(out, acts)
    if (output === "json") t.notThrows(() => JSON.parse(out))
    else t.true(out.split("\n").every((line) => line.length < 4_100))
    t.notRegex(out, /^Service default\/web is fine$/m)
  }
})

test("a log line has untrusted text truncated and stays valid JSON", (t) => {
  const file = path.join(temporaryDirectory(), "log")
  const log = createJsonLogger("info", fs.openSync(file, "w"))
  log.info(hostile, {
    text: hostile,
    error: new Error(hostile),
    list: Array.from({ length: 5_000 }, () => "ip"),
    in: { it: hostile },
  })
  const line = fs.readFileSync(file, "utf8")
  t.notRegex(line, acts)
  t.true(line.length < 12_000, String(line.length))
  const { text, list } = JSON.parse(line) as { readonly text: string; readonly list: readonly string[] }
  t.true(text.startsWith("\u001b[2J"))
  t.regex(text, /… \(238\d{3} more characters\)$/)
  t.is(list.at(-1), "… 4800 more")
})
