import test from "ava"
import fs from "node:fs"
import { causes } from "../../../diagnosis/diagnosis.ts"

const page = fs.readFileSync(new URL("../../../docs/diagnose.md", import.meta.url), "utf8")

test("every cause has its row, and every row a cause", (t) => {
  const rows = page.split("\n").flatMap((line) => /\| `(?!cause`)([a-z0-9-]+)` \|$/.exec(line)?.[1] ?? [])
  t.deepEqual(rows.toSorted(), causes.toSorted())
})
