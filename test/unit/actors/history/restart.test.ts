import fs from "node:fs"
import os from "node:os"
import path from "node:path"
import test, { type ExecutionContext } from "ava"
import type { Entry } from "../../../../actors/history/entry.ts"
import { historyActor, historyMailbox, historyRef } from "../../../../actors/history/history.ts"
import type { HistoryCommand, HistoryMetrics, Page } from "../../../../actors/history/messages.ts"
import { EntryFiles } from "../../../../daemon/history-files.ts"
import { until } from "../../../../lab/wait.ts"
import { realEnvironment } from "../../../../supervision/real-environment.ts"
import type { ActorRef } from "../../../../supervision/reference.ts"
import { startSystem } from "../../../../supervision/system.ts"
import { service } from "../../../support/announcer/facts.ts"

const silent = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined }

function directory(t: ExecutionContext): string {
  const made = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-history-"))
  t.teardown(() => fs.rmSync(made, { recursive: true, force: true }))
  return made
}

/** Longer than any answer takes, also where many other programs run: then a test of a second may take ten. */
const answerWithinMs = 60_000

/** One life of a process. */
function life(t: ExecutionContext, file: string, mostEntries = 1000) {
  const system = startSystem({ name: "history", environment: realEnvironment(), log: silent })
  const files = new EntryFiles(file, mostEntries * 400, silent)
  t.teardown(async () => {
    await system.stop()
    // Otherwise the directory gets a file while it is being removed.
    await files.written()
  })
  system.spawn({
    id: "history",
    actor: historyActor,
    config: { mostEntries, files },
    mailbox: historyMailbox,
  })
  const ask = async <R>(make: (replyTo: ActorRef<R>) => HistoryCommand): Promise<R> => {
    const asked = await system.ask<HistoryCommand, R>(historyRef, make, answerWithinMs)
    if (!asked.ok) throw new Error(JSON.stringify(asked.error))
    return asked.value
  }
  const read = (waitMs = 0, after?: string) =>
    ask<Page>((replyTo) => ({
      kind: "read",
      question: { about: [], ...(after !== undefined && { after }) },
      waitMs,
      replyTo,
    }))
  return {
    system,
    tell: (entry: Entry) => system.send(historyRef, { kind: "entry", entry }),
    read,
    counts: () => ask<HistoryMetrics>((replyTo) => ({ kind: "metrics", replyTo })),
    entries: async () => (await read()).lines.map((line) => JSON.parse(line) as Entry),
    /** As a process that ends on purpose. */
    async end() {
      await ask<"written">((replyTo) => ({ kind: "stopping", atMs: 900, replyTo }))
      await system.stop()
    },
  }
}

const taken = (atMs: number): Entry => ({ atMs, what: "taken-over", ips: ["192.0.2.1"], from: "alpha" })
const given: Entry = { atMs: 1, what: "address-given", service: "default/web", ips: ["192.0.2.1"] }
const whats = (entries: readonly Entry[]) => entries.map(({ what }) => what)

test("a process that is started again remembers its earlier life, also after half a line", async (t) => {
  const file = `${directory(t)}/new/speaker.jsonl`
  const first = life(t, file)
  first.tell(given)
  first.tell(taken(2))
  await first.end()
  fs.appendFileSync(file, '{"atMs":3,"what":"taken-ov')

  const second = life(t, file)
  second.tell(taken(4))
  t.deepEqual(whats(await second.entries()), ["address-given", "taken-over", "stopped", "taken-over"])
  await second.end()
  t.is((await life(t, file).entries()).filter(({ what }) => what === "taken-over").length, 2)
})

test.serial("files stay small, and what still holds is in the newest one", async (t) => {
  const folder = directory(t)
  const file = `${folder}/speaker.jsonl`
  const first = life(t, file, 100)
  first.tell(given)
  for (let atMs = 2; atMs < 5000; atMs++) first.tell(taken(atMs))
  await first.end()
  const bytes = fs.readdirSync(folder).map((name) => fs.statSync(`${folder}/${name}`).size)
  t.is(bytes.length, 2)
  t.true(
    bytes.every((size) => size < 45_000),
    bytes.join(),
  )

  const entries = await life(t, file, 100).entries()
  t.deepEqual(entries[0], given)
  t.true(entries.length > 90 && entries.length <= 102, `${entries.length}`)
})

test.serial("files stay small with many Services, and the newest says which addresses they have", async (t) => {
  const folder = directory(t)
  const one = life(t, `${folder}/controller.jsonl`)
  const pools = new Map()
  const decide = (i: number, atMs: number) => {
    const [name, address] = [`web-${i}`, `10.0.${i >> 8}.${i & 255}`]
    const facts = service({ key: `default/${name}`, name, labels: { team: "x".repeat(500) }, ingress: [] })
    const condition = { status: "True", reason: "Assigned", message: `assigned at ${atMs}` } as const
    one.system.send(historyRef, {
      kind: "addresses-decided",
      atMs,
      service: facts.key,
      before: [],
      decision: { state: "assigned", ingress: [address], condition },
      on: { service: facts, pools, hints: {}, asked: [] },
      because: [],
    })
  }
  for (let round = 1; round <= 4; round++) for (let i = 0; i < 600; i++) decide(i, round)
  await one.end()
  const sizes = fs.readdirSync(folder).map((name) => fs.statSync(`${folder}/${name}`).size)
  t.is(sizes.length, 2)
  t.true(Math.max(...sizes) < 450_000, sizes.join())
  const written = fs.readFileSync(`${folder}/controller.jsonl`, "utf8").split("\n")
  t.true(written.some((line) => line.includes('"service":"default/web-0"') && line.includes('"ips":["10.0.0.0"]')))
})

test("in a large cluster nothing that still holds is lost, nor what happened last, however often the process starts", async (t) => {
  const file = `${directory(t)}/controller.jsonl`
  const first = life(t, file, 100)
  for (let i = 0; i < 3000; i++) first.tell({ ...given, service: `default/web-${i}` })
  first.tell(taken(2))
  await first.end()
  for (let atMs = 1000; atMs < 1003; atMs++) {
    const next = life(t, file, 100)
    const entries = await next.entries()
    t.is(entries.filter(({ what }) => what === "address-given").length, 3000)
    t.true(whats(entries).includes("taken-over"), `${atMs}`)
    next.tell({ atMs, what: "session-down", peer: "router", address: "192.0.2.9" })
    await next.end()
  }
})

test("the lines that a new file begins with are written, however many they are", async (t) => {
  const file = `${directory(t)}/controller.jsonl`
  const files = new EntryFiles(file, 1000, silent)
  files.append(["old"])
  files.beginWith(Array.from({ length: 100_000 }, (_, i) => `${i} ${"x".repeat(50)}`))
  await files.written()
  t.is(files.lost, 0)
  t.regex(fs.readFileSync(file, "utf8"), /^0 x/)
})

test("a directory that cannot be written costs the file, not the history", async (t) => {
  const file = directory(t)
  const only = life(t, `${file}/speaker.jsonl`)
  fs.mkdirSync(`${file}/speaker.jsonl`)
  only.tell(given)
  t.true((await only.entries()).some(({ what }) => what === "address-given"))
  await only.end().catch(() => undefined)
  const other = life(t, "/proc/no-such-place/speaker.jsonl")
  other.tell(given)
  await until("the loss to be counted", answerWithinMs, async () =>
    (await other.counts()).lost === 1 ? true : undefined,
  )
  t.is((await other.entries()).length, 1)
})

test("who waits is answered when something happens, and not before", async (t) => {
  const one = life(t, `${directory(t)}/speaker.jsonl`)
  const { next } = await one.read()
  const began = performance.now()
  const waitMs = 30_000
  const waiting = one.read(waitMs, next)
  setTimeout(() => one.tell(given), 100)
  const { lines } = await waiting
  t.is(lines.length, 1)
  const tookMs = performance.now() - began
  t.true(tookMs >= 95 && tookMs < waitMs, `${tookMs}`)
})

test("it may crash again and again, and goes on with what is in its file", async (t) => {
  const one = life(t, `${directory(t)}/speaker.jsonl`)
  one.tell(given)
  for (let i = 0; i < 3; i++) {
    await one.entries()
    t.true(await one.system.kill("/history/entries"))
    await until("it to be back", answerWithinMs, async () => {
      const [history] = (await one.system.snapshot()).children
      return history?.children[0]?.status === "running" ? true : undefined
    })
  }
  t.true((await one.entries()).some(({ what }) => what === "address-given"))
})
