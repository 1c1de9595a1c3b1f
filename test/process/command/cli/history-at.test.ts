import { once } from "node:events"
import http from "node:http"
import path from "node:path"
import test, { type ExecutionContext } from "ava"
import type { History } from "../../../../actors/history/messages.ts"
import { listCoverage } from "../../../../command/admin/history.ts"
import { temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"
import { troupe } from "../../../support/lab/support.ts"

const hourMs = 3_600_000
const createHistory = (name: string, nowMs: number, ageMs: number): History => ({
  component: "speaker",
  name,
  nowMs,
  oldestMs: nowMs - ageMs,
  next: "",
  subnets: [],
  entries: [{ atMs: nowMs - ageMs, type: "recording-started" }],
})

/** Asks a speaker whose records begin two hours ago. */
async function askAt(t: ExecutionContext, hoursAgo: number, ...flags: string[]) {
  const socket = path.join(temporaryDirectory(), "speaker.sock")
  const server = http.createServer((_, response) =>
    response.end(JSON.stringify(createHistory("node-1", Date.now(), 2 * hourMs))),
  )
  t.teardown(() => server.close().closeAllConnections())
  await once(server.listen(socket), "listening")
  const time = new Date(Date.now() - hoursAgo * hourMs).toISOString()
  return troupe(["history", "--socket", socket, "--at", time, ...flags]).ended
}

test("history --at claims silence only for a time that the records cover", async (t) => {
  const [covered, before, json, future] = await Promise.all([
    askAt(t, 1),
    askAt(t, 3),
    askAt(t, 3, "-o=json"),
    askAt(t, -1),
  ])
  t.deepEqual([covered.code, before.code, json.code, future.code], [0, 1, 1, 1])
  t.regex(covered.out, /nothing was announced/)
  t.regex(before.out, /It is not known what was announced at .*: the records of node-1 begin later/)
  t.notRegex(before.out, /nothing was announced/)
  t.deepEqual(JSON.parse(json.out), { complete: false, unknownNodes: ["node-1"] })
  t.regex(future.out, /is in the future/)
})

test("each speaker must cover the time by this machine's clock, and no controller can stand in for one", (t) => {
  const nowMs = 100 * hourMs
  const respond = (history: History) => ({ history, requestedAtMs: nowMs, receivedAtMs: nowMs })
  const ahead = respond(createHistory("ahead", nowMs + 5 * hourMs, 2 * hourMs))
  const young = respond(createHistory("young", nowMs - 5 * hourMs, hourMs / 2))
  const controller = respond({ ...createHistory("controller", nowMs, 9 * hourMs), component: "controller" })
  t.deepEqual(listCoverage([ahead, young, controller]), [
    { name: "ahead", fromMs: nowMs - 2 * hourMs },
    { name: "young", fromMs: nowMs - hourMs / 2 },
  ])
})

test("history --at does not take a night without records for a quiet one, also for a single Service", async (t) => {
  const nowMs = Date.now()
  const web = { service: "default/web", ips: ["192.0.2.200"], protocol: "layer2" } as const
  const entries = [
    { atMs: nowMs - 12 * hourMs, type: "announcement-started", ...web },
    { atMs: nowMs - hourMs, type: "started", version: "1" },
  ] as const
  const socket = path.join(temporaryDirectory(), "speaker.sock")
  const server = http.createServer(({ url }, response) => {
    const history = createHistory("node-1", Date.now(), 13 * hourMs)
    response.end(JSON.stringify({ ...history, entries: url?.includes("subject") ? entries.slice(0, 1) : entries }))
  })
  t.teardown(() => server.close().closeAllConnections())
  await once(server.listen(socket), "listening")
  const time = new Date(nowMs - 6 * hourMs).toISOString()
  const { code, out } = await troupe(["history", "web", "--socket", socket, "--at", time]).ended
  t.is(code, 1)
  t.regex(out, /It is not known what was announced at .*break off/)
})
