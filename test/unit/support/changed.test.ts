import fs from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import test from "ava"
import { findAffected } from "../../support/changed.ts"

test("a change selects the tests that load it, and what no test loads is named", async (t) => {
  const root = fs.realpathSync(fs.mkdtempSync(path.join(tmpdir(), "troupe-changed-")))
  t.teardown(() => fs.rmSync(root, { recursive: true }))
  fs.mkdirSync(path.join(root, "unit"))
  for (const [file, text] of Object.entries({
    "changed.ts": "export const a = 1",
    "between.ts": 'export { a } from "./changed.ts"',
    "unused.ts": "",
    "unit/direct.test.ts": 'import type { A } from "../changed.ts"\nimport { a } from "../changed.ts"',
    "unit/dynamic.test.ts": 'await import("../between.ts")',
    "unit/edited.test.ts": "",
    "unit/other.test.ts": "",
    "unit/types.test.ts": 'import type { A } from "../changed.ts"',
  }))
    fs.writeFileSync(path.join(root, file), text)
  t.deepEqual(await findAffected(["changed.ts", "unused.ts", "unit/edited.test.ts"], "unit", root), {
    tests: ["unit/direct.test.ts", "unit/dynamic.test.ts", "unit/edited.test.ts"],
    untested: ["unused.ts"],
  })
})
