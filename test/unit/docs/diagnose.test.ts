import test from "ava"
import fs from "node:fs"
import { diagnosisCauses } from "../../../diagnosis/diagnosis.ts"

const page = fs.readFileSync(new URL("../../../docs/reference/diagnose.md", import.meta.url), "utf8")

test("the documented causes match the implemented ones", (t) => {
  const rows = page.split("\n").flatMap((line) => /\| `(?!cause`)([a-z0-9-]+)` \|$/.exec(line)?.[1] ?? [])
  t.deepEqual(rows.toSorted(), diagnosisCauses.toSorted())
})
