// The record of what a speaker does, through full buffers, rotations and restarts.
import test from "ava"
import * as fc from "fast-check"
import { type ActivityDue, ActivityPublisher, prefixesTopic } from "../../../../actors/history/activity.ts"
import { type HistoryEntry, isStateEntry, listItems } from "../../../../actors/history/entry.ts"
import type { GroupChange } from "../../../../actors/history/grouped-sets.ts"
import { reconstructState } from "../../../../actors/history/historical-state.ts"
import { aliveEveryMs, type HistoryFiles, historyActor, historyRef } from "../../../../actors/history/history.ts"
import type { SourcedHistoryEntry } from "../../../../actors/history/merge.ts"
import type { HistoryCommand, HistoryPage, HistoryQuery } from "../../../../actors/history/messages.ts"
import { maxStateItems } from "../../../../actors/history/recorded-state.ts"
import { trimEntries } from "../../../../actors/history/trim.ts"
import { noLog } from "../../../../common/log.ts"
import type { Actor } from "../../../../supervision/actor.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import { startActorSystem } from "../../../../supervision/system.ts"

const sender: Actor<undefined, ActivityPublisher, ActivityDue | ({ readonly kind: "change" } & GroupChange)> = {
  kind: "sender",
  start: (_, context) => new ActivityPublisher(context, prefixesTopic),
  receive(publisher, message) {
    if (message.kind === "change") publisher.change(message)
    else publisher.publish()
    return publisher
  },
}

function createFiles(): HistoryFiles & { isFull: boolean } {
  let [older, newer]: (readonly string[])[] = [[], []]
  const files = {
    isFull: false,
    read: async () => ({ lines: [...(older ?? []), ...(newer ?? [])], characters: newer?.join().length ?? 0 }),
    append: (lines: readonly string[]) =>
      void (files.isFull ? (files.lost += lines.length) : (newer = [...(newer ?? []), ...lines])),
    rotate: (lines: readonly string[]) => void ([older, newer] = [newer, lines]),
    flush: async () => undefined,
    lost: 0,
  }
  return files
}

const toIp = (i: number) => `10.${i >> 16}.${(i >> 8) & 255}.${i & 255}`
const toPrefixes = (count: number) => Array.from({ length: count }, (_, i) => `${toIp(i)}/32`)

async function startSpeaker(
  maxEntries: number,
  files = createFiles(),
  sim = simulate(1),
  host = "node",
  keepsRoutes = false,
) {
  const environment = sim.environment(host)
  const system = startActorSystem({ name: host, environment, log: noLog })
  const nowMs = () => environment.clock.wallMs()
  system.spawn({ id: "history", actor: historyActor, config: { maxEntries, files, keepsRoutes } })
  system.send(historyRef, { kind: "entry", entry: { atMs: nowMs(), type: "started", version: "1" } })
  await sim.runFor(10)
  const thread = system.spawn({ id: "bgp", actor: sender, config: undefined })

  async function change(added: readonly string[], removed: readonly string[] = []): Promise<void> {
    system.send(thread, { kind: "change", group: "tor", added, removed })
    await sim.runFor(1_000)
  }

  async function read(query: Partial<HistoryQuery> = {}): Promise<readonly SourcedHistoryEntry[]> {
    const asked = system.ask<HistoryCommand, HistoryPage>(
      historyRef,
      (replyTo) => ({ kind: "read", query: { subjects: [], ...query }, waitMs: 0, replyTo }),
      1_000,
    )
    const page = await sim.settle(asked, { withinMs: 2_000 })
    if (!page.ok) throw new Error("the history does not answer")
    return page.value.lines
      .map((line) => ({ ...(JSON.parse(line) as HistoryEntry), by: "node", component: "speaker" }) as const)
      .sort((a, b) => a.atMs - b.atMs)
  }

  function restart() {
    sim.network.killProcess(host)
    return startSpeaker(maxEntries, files, sim, `${host}+`, keepsRoutes)
  }
  return { sim, system, nowMs, change, read, restart }
}

/** Returns which of the first addresses were sent, or undefined if that is unknown. */
function listSent(entries: readonly SourcedHistoryEntry[], atMs: number): readonly number[] | undefined {
  const { recording, prefixes } = reconstructState(entries, atMs)
  return recording.has("node") ? [0, 1, 2, 3, 4].filter((i) => prefixes.listSenders(toIp(i)).length > 0) : undefined
}

test("whatever has been dropped, each moment is right or unknown, and the last ones are known", async (t) => {
  const property = fc.asyncProperty(
    fc.array(fc.nat(4), { minLength: 5, maxLength: 200, size: "max" }),
    async (toggles) => {
      const it = await startSpeaker(10)
      const sent = new Set<number>()
      const moments: { readonly atMs: number; readonly sent: readonly number[] }[] = []
      for (const i of toggles) {
        const prefixes = [`${toIp(i)}/32`]
        await (sent.delete(i) ? it.change([], prefixes) : sent.add(i) && it.change(prefixes))
        moments.push({ atMs: it.nowMs() - 1, sent: [...sent].sort((a, b) => a - b) })
      }

      const kept = await it.read()
      const sinceMs = moments.at(-2)?.atMs ?? 0
      const views = [
        kept,
        trimEntries(kept, 9),
        await it.read({ sinceMs, hasState: true }),
        await (await it.restart()).read(),
      ]
      for (const entries of views)
        for (const [i, { atMs, sent }] of moments.entries()) {
          const found = listSent(entries, atMs)
          if (found !== undefined || i >= moments.length - 2) t.deepEqual(found, sent)
        }
    },
  )
  await fc.assert(property, { numRuns: 10 })
})

test("a record costs what has changed, also after a crash of the history", async (t) => {
  const it = await startSpeaker(10_000)
  await it.change(toPrefixes(10_000))
  const sinceMs = it.nowMs() - 1
  await it.sim.settle(it.system.kill("/history/entries"), { withinMs: 1_000 })
  await it.change([], ["10.0.0.1/32"])
  t.deepEqual((await it.read({ sinceMs })).flatMap(listItems), ["10.0.0.1/32"])
})

test("the history of an address has its own prefixes, and their end in a restart", async (t) => {
  const it = await startSpeaker(100)
  await it.change([...toPrefixes(3), "10.0.0.0/24", "10.0.1.0/24"])
  const prefixes = ["10.0.0.1/32", "10.0.0.0/24"]
  t.like(await (await it.restart()).read({ subjects: ["10.0.0.1"] }), [
    { type: "prefixes-sent", prefixes },
    { type: "prefixes-withdrawn", prefixes, reason: "the speaker has restarted" },
    undefined,
  ])
})

test("with frr-k8s, a restart of the speaker withdraws no prefix", async (t) => {
  const it = await startSpeaker(100, createFiles(), simulate(1), "node", true)
  await it.change(toPrefixes(1))
  t.like(await (await it.restart()).read({ subjects: ["10.0.0.0"] }), [{ type: "prefixes-sent" }, undefined])
})

test("a file that has lost a line says unknown, until it has the state again", async (t) => {
  const files = createFiles()
  const it = await startSpeaker(100, files)
  await it.change(toPrefixes(3))
  for (const prefix of ["10.0.0.2/32", "10.0.0.1/32"]) {
    await it.sim.runFor(aliveEveryMs)
    files.isFull = true
    await it.change([], [prefix])
    files.isFull = false
  }
  const lostMs = it.nowMs()
  await it.sim.runFor(2 * aliveEveryMs)
  const laterMs = it.nowMs() - 1
  const entries = await (await it.restart()).read()
  t.deepEqual([listSent(entries, lostMs), listSent(entries, laterMs)], [undefined, [0]])
})

test("trimming does not bring back a node that has died", (t) => {
  const ips = ["192.0.2.1"]
  const before = [
    ...["b", "a", "c"].map((by) => ({ by, type: "recording-started" })),
    { by: "a", type: "answers-started", ips },
    { by: "b", type: "answers-started", ips },
    { by: "b", type: "taken-over", ips, from: "a" },
    ...["b", "c"].map((by) => ({ by, type: "node-silent", node: "a" })),
    ...Array.from({ length: 40 }, () => ({ by: "c", type: "configuration-adopted" })),
  ].map((entry, atMs) => ({ ...entry, atMs, component: "speaker" }) as SourcedHistoryEntry)
  const { addresses, recording } = reconstructState(trimEntries(before, 20), Infinity)
  t.deepEqual([addresses.get("192.0.2.1")?.current?.node, recording.has("a")], ["b", false])
})

test("a quiet speaker that dies leaves one sign of life, from its last minute", async (t) => {
  const it = await startSpeaker(100)
  await it.sim.runFor(10.5 * aliveEveryMs)
  const diedMs = it.nowMs()
  const signs = (await (await it.restart()).read()).filter(({ type }) => type === "alive")
  t.deepEqual(
    signs.map(({ atMs }) => diedMs - atMs < aliveEveryMs),
    [true],
  )
})

test("a speaker with too many routes becomes unknown", async (t) => {
  const it = await startSpeaker(10_000)
  await it.change(toPrefixes(maxStateItems + 1))
  await it.change([], ["10.0.0.1/32"])
  const entries = await it.read({ sinceMs: 1 })
  t.is(entries.findLast(isStateEntry)?.type, "recording-ended")
  t.is(listSent(entries, Infinity), undefined)
})
