import fs from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import test from "ava"
import { findAffected, suggestTests } from "../../support/changed.ts"

test("a change selects the tests that load it, and what no test loads is named", async (t) => {
  const root = fs.realpathSync(fs.mkdtempSync(path.join(tmpdir(), "troupe-changed-")))
  t.teardown(() => fs.rmSync(root, { recursive: true }))
  for (const [file, text] of Object.entries({
    "io/changed.ts": "export const a = 1",
    "io/between.ts": 'export { a } from "./changed.ts"',
    "io/unused.ts": "",
    "test/unit/direct.test.ts": 'import type { A } from "../../io/changed.ts"\nimport { a } from "../../io/changed.ts"',
    "test/unit/dynamic.test.ts": 'await import("../../io/between.ts")',
    "test/unit/other.test.ts": "",
    "test/unit/types.test.ts": 'import type { A } from "../../io/changed.ts"',
    "test/process/edited.test.ts": "",
    "test/process/io/own.test.ts": 'import "../../../io/between.ts"',
    "test/process/daemon/foreign.test.ts": 'import "../../../io/between.ts"',
    "test/e2e/edited.test.ts": "",
  })) {
    fs.mkdirSync(path.dirname(path.join(root, file)), { recursive: true })
    fs.writeFileSync(path.join(root, file), text)
  }

  const changed = ["io/changed.ts", "io/unused.ts", "test/process/edited.test.ts", "test/e2e/edited.test.ts"]
  t.deepEqual(await findAffected(changed, root), {
    tests: [
      "test/process/edited.test.ts",
      "test/process/io/own.test.ts",
      "test/unit/direct.test.ts",
      "test/unit/dynamic.test.ts",
    ],
    untested: ["io/unused.ts", "test/e2e/edited.test.ts"],
  })
})

test("a file that no test imports gets the tier that covers it", (t) => {
  t.is(suggestTests("deploy/chart/templates/speaker.yaml"), "npm test -- test/integration/deploy")
  t.is(suggestTests("test/e2e/lab/demo.test.ts"), "npm test -- test/e2e/lab/demo.test.ts")
})
