import test from "ava"
import * as fc from "fast-check"
import type { HistoryEntry } from "../../../../actors/history/entry.ts"
import { mergeHistories, type SourcedHistoryEntry } from "../../../../actors/history/merge.ts"
import { markStandIns } from "../../../../actors/history/stand-ins.ts"
import type { HistoryResponse } from "../../../../command/admin/history.ts"
import { mergePacked, packHistory } from "../../../../command/cli/history/packed.ts"

const respond = (name: string, entries: readonly HistoryEntry[]): HistoryResponse => ({
  daemon: { name, at: "" },
  requestedAtMs: 0,
  receivedAtMs: 0,
  history: { component: "speaker", name, nowMs: 0, next: "", subnets: [], entries },
})

const leads = (atMs: number, index = 0): HistoryEntry => ({
  atMs,
  type: "announcement-started",
  service: `default/web-${index}`,
  ips: [`10.0.${index >> 8}.${index & 255}`],
  protocol: "layer2",
})

test("packed histories merge into the same order, also with equal times and hand-overs", async (t) => {
  const entry = fc
    .tuple(fc.nat(2_000), fc.nat(3), fc.boolean())
    .map(
      ([atMs, to, isElection]): HistoryEntry =>
        isElection ? leads(atMs) : { atMs, type: "handed-over", ips: ["10.0.0.0"], to: `node-${to}` },
    )
  await fc.assert(
    fc.property(fc.array(fc.array(entry, { maxLength: 250, size: "max" }), { maxLength: 5 }), (lists) => {
      const responses = lists.map((entries, i) => respond(`node-${i}`, entries))
      t.is(JSON.stringify([...mergePacked(responses.map(packHistory))]), JSON.stringify(mergeHistories(responses)))
    }),
    { numRuns: 30 },
  )
})

test("a packed history takes a sixth of its JSON at most", (t) => {
  const entries = Array.from({ length: 1_000 }, (_, i) => leads(7 * i, i))
  const { blocks, history } = packHistory(respond("node-1", entries))
  t.deepEqual(history.entries, [])
  t.true(6 * blocks.reduce((sum, { buffer }) => sum + buffer.byteLength, 0) < JSON.stringify(entries).length)
})

test("the marking of stand-ins reads at most ten seconds ahead, and still marks an earlier election", (t) => {
  const source = { component: "speaker", by: "node-1" } as const
  let readMs = 0
  function* read(): Iterable<SourcedHistoryEntry> {
    for (; readMs < 100_000; readMs += 1_000) {
      yield { ...leads(readMs, readMs / 1_000), ...source }
      if (readMs === 20_000)
        for (const ip of ["10.0.0.15", "10.0.0.16"])
          yield { atMs: readMs, type: "stood-in", ips: [ip], node: "node-2", ...source }
    }
  }
  const marked = []
  for (const { atMs, isStandIn } of markStandIns(read())) {
    t.true(readMs - atMs <= 10_000)
    if (isStandIn) marked.push(atMs)
  }
  t.deepEqual(marked, [16_000])
})

test("a merge unpacks only the blocks that it has reached", (t) => {
  const entries = Array.from({ length: 1_000 }, (_, i) => leads(i, i))
  const packed = ["node-1", "node-2", "node-3"].map((name) => packHistory(respond(name, entries)))
  const cut = packed.map((one) => ({ ...one, blocks: one.blocks.with(1, Uint8Array.of(255)) }))
  t.is(mergePacked(cut).take(290).toArray().length, 290)
  t.throws(() => [...mergePacked(cut)])
})
