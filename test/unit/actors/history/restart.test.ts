import fs from "node:fs"
import os from "node:os"
import path from "node:path"
import test, { type ExecutionContext } from "ava"
import { noLog } from "../../../../common/log.ts"
import type { HistoryEntry } from "../../../../actors/history/entry.ts"
import { historyActor, historyMailbox, historyRef } from "../../../../actors/history/history.ts"
import type { HistoryCommand, HistoryMetrics, HistoryPage } from "../../../../actors/history/messages.ts"
import { HistoryFileWriter } from "../../../../daemon/history-files.ts"
import { pollUntil } from "../../../../lab/wait.ts"
import { createRealEnvironment } from "../../../../supervision/real-environment.ts"
import type { ActorRef } from "../../../../supervision/reference.ts"
import { startActorSystem } from "../../../../supervision/system.ts"

function directory(t: ExecutionContext): string {
  const made = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-history-"))
  t.teardown(() => fs.rmSync(made, { recursive: true, force: true }))
  return made
}

/** Generous, for heavily loaded machines. */
const answerWithinMs = 60_000

/** Starts the history of one process. */
function startProcess(t: ExecutionContext, file: string, maxEntries = 1000) {
  const system = startActorSystem({ name: "history", environment: createRealEnvironment(), log: noLog })
  const files = new HistoryFileWriter(file, maxEntries * 400, noLog)
  t.teardown(async () => {
    await system.stop()
    // Otherwise a file may be written while the directory is being removed.
    await files.flush()
  })
  system.spawn({
    id: "history",
    actor: historyActor,
    config: { maxEntries, files },
    mailbox: historyMailbox,
  })

  const query = async <R>(make: (replyTo: ActorRef<R>) => HistoryCommand): Promise<R> => {
    const reply = await system.ask<HistoryCommand, R>(historyRef, make, answerWithinMs)
    if (!reply.ok) throw new Error(JSON.stringify(reply.error))
    return reply.value
  }
  const read = (waitMs = 0, after?: string) =>
    query<HistoryPage>((replyTo) => ({
      kind: "read",
      query: { subjects: [], ...(after !== undefined && { after }) },
      waitMs,
      replyTo,
    }))

  return {
    system,
    record: (entry: HistoryEntry) => system.send(historyRef, { kind: "entry", entry }),
    read,
    counts: () => query<HistoryMetrics>((replyTo) => ({ kind: "metrics", replyTo })),
    entries: async () => (await read()).lines.map((line) => JSON.parse(line) as HistoryEntry),
    /** Shuts down gracefully. */
    async end() {
      await query<"written">((replyTo) => ({ kind: "stopping", atMs: 900, replyTo }))
      await system.stop()
    },
  }
}

const taken = (atMs: number): HistoryEntry => ({ atMs, type: "taken-over", ips: ["192.0.2.1"], from: "alpha" })
const assigned: HistoryEntry = { atMs: 1, type: "address-assigned", service: "default/web", ips: ["192.0.2.1"] }
const kinds = (entries: readonly HistoryEntry[]) => entries.map(({ type: what }) => what)

test("a restarted process loads its history, even with a truncated last line", async (t) => {
  const file = `${directory(t)}/new/speaker.jsonl`
  const first = startProcess(t, file)
  first.record(assigned)
  first.record(taken(2))
  await first.end()
  fs.appendFileSync(file, '{"atMs":3,"type":"taken-ov')

  const second = startProcess(t, file)
  second.record(taken(4))
  t.deepEqual(kinds(await second.entries()), ["address-assigned", "taken-over", "stopped", "taken-over"])
  await second.end()
  t.is((await startProcess(t, file).entries()).filter(({ type: what }) => what === "taken-over").length, 2)
})

test.serial("files are rotated, and the newest contains the active entries", async (t) => {
  const folder = directory(t)
  const file = `${folder}/speaker.jsonl`
  const first = startProcess(t, file, 100)
  first.record(assigned)
  for (let atMs = 2; atMs < 5000; atMs++) first.record(taken(atMs))
  await first.end()
  const bytes = fs.readdirSync(folder).map((name) => fs.statSync(`${folder}/${name}`).size)
  t.is(bytes.length, 2)
  t.true(
    bytes.every((size) => size < 45_000),
    bytes.join(),
  )

  const entries = await startProcess(t, file, 100).entries()
  t.deepEqual(entries[0], assigned)
  t.true(entries.length > 90 && entries.length <= 102, `${entries.length}`)
})

test.serial("files stay small with many Services, and the newest contains their addresses", async (t) => {
  const folder = directory(t)
  const one = startProcess(t, `${folder}/controller.jsonl`)
  const decide = (i: number, atMs: number) => {
    const [name, address] = [`web-${i}`, `10.0.${i >> 8}.${i & 255}`]
    const condition = { status: "True", reason: "Assigned", message: `assigned at ${atMs}` } as const
    one.system.send(historyRef, {
      kind: "addresses-decided",
      atMs,
      service: `default/${name}`,
      before: [],
      decision: { state: "assigned", ingress: [address], condition },
      reasons: [],
    })
  }
  for (let round = 1; round <= 12; round++) for (let i = 0; i < 600; i++) decide(i, round)
  await one.end()
  const sizes = fs.readdirSync(folder).map((name) => fs.statSync(`${folder}/${name}`).size)
  t.is(sizes.length, 2)
  t.true(Math.max(...sizes) < 450_000, sizes.join())
  const written = fs.readFileSync(`${folder}/controller.jsonl`, "utf8").split("\n")
  t.true(written.some((line) => line.includes('"service":"default/web-0"') && line.includes('"ips":["10.0.0.0"]')))
})

test("repeated restarts in a large cluster lose neither active nor recent entries", async (t) => {
  const file = `${directory(t)}/controller.jsonl`
  const first = startProcess(t, file, 100)
  for (let i = 0; i < 3000; i++) first.record({ ...assigned, service: `default/web-${i}` })
  first.record(taken(2))
  await first.end()
  for (let atMs = 1000; atMs < 1003; atMs++) {
    const next = startProcess(t, file, 100)
    const entries = await next.entries()
    t.is(entries.filter(({ type: what }) => what === "address-assigned").length, 3000)
    t.true(kinds(entries).includes("taken-over"), `${atMs}`)
    next.record({ atMs, type: "session-down", peer: "router", address: "192.0.2.9" })
    await next.end()
  }
})

test("all initial lines of a new file are written, regardless of their number", async (t) => {
  const file = `${directory(t)}/controller.jsonl`
  const files = new HistoryFileWriter(file, 1000, noLog)
  files.append(["old"])
  files.rotate(Array.from({ length: 100_000 }, (_, i) => `${i} ${"x".repeat(50)}`))
  await files.flush()
  t.is(files.lost, 0)
  t.regex(fs.readFileSync(file, "utf8"), /^0 x/)
})

test("the history works in memory if its directory is not writable", async (t) => {
  const file = directory(t)
  const only = startProcess(t, `${file}/speaker.jsonl`)
  fs.mkdirSync(`${file}/speaker.jsonl`)
  only.record(assigned)
  t.true((await only.entries()).some(({ type: what }) => what === "address-assigned"))
  await only.end().catch(() => undefined)
  const other = startProcess(t, "/proc/no-such-place/speaker.jsonl")
  other.record(assigned)
  await pollUntil("waiting for the loss to be counted", answerWithinMs, async () =>
    (await other.counts()).lost === 1 ? true : undefined,
  )
  t.is((await other.entries()).length, 1)
})

test("a long poll returns when an entry is added, and not before", async (t) => {
  const one = startProcess(t, `${directory(t)}/speaker.jsonl`)
  const { next } = await one.read()
  const began = performance.now()
  const waitMs = 30_000
  const waiting = one.read(waitMs, next)
  setTimeout(() => one.record(assigned), 100)
  const { lines } = await waiting
  t.is(lines.length, 1)
  const tookMs = performance.now() - began
  t.true(tookMs >= 95 && tookMs < waitMs, `${tookMs}`)
})

test("the history recovers from its file after repeated crashes", async (t) => {
  const one = startProcess(t, `${directory(t)}/speaker.jsonl`)
  one.record(assigned)
  for (let i = 0; i < 3; i++) {
    await one.entries()
    t.true(await one.system.kill("/history/entries"))
    await pollUntil("waiting for it to be back", answerWithinMs, async () => {
      const [history] = (await one.system.snapshot()).children
      return history?.children[0]?.status === "running" ? true : undefined
    })
  }
  t.true((await one.entries()).some(({ type: what }) => what === "address-assigned"))
})
