import test from "ava"
import { HistoryBuffer } from "../../../actors/history/entry-list.ts"
import { readSample } from "../../support/formats/samples.ts"

const load = (lines: readonly string[]) => new HistoryBuffer(100, "a", lines).read({ subjects: [] }).lines

for (const daemon of ["controller", "speaker"])
  test(`the ${daemon}'s history file of version 1 is read whole`, (t) => {
    const lines = readSample(`history-${daemon}.jsonl`).trim().split("\n")
    t.true(lines.length > 5)
    t.deepEqual(load(lines), lines)
  })

test("an unknown field of an entry is kept, and an unknown kind of entry is skipped", (t) => {
  const longer = JSON.stringify({ atMs: 1, type: "session-up", peer: "a", address: "b", families: [4, 6], tries: 2 })
  t.deepEqual(load([longer, JSON.stringify({ atMs: 2, type: "of-a-later-version" })]), [longer])
})
