// The debug client against HTTP servers that reject a request, or fail in the middle of a response.
import { once } from "node:events"
import http from "node:http"
import type net from "node:net"
import test from "ava"
import type { KeyedVerdict } from "../../../../actors/announcer/messages.ts"
import {
  fetchHistory,
  fetchActorTree,
  fetchSpeakerStatus,
  RateLimitError,
  requestProbe,
} from "../../../../command/admin/connect/debug-client.ts"
import { checkSpeakers } from "../../../../command/admin/health/speakers.ts"
import { readLayer2Statuses, readSpeakerStatuses } from "../../../../command/admin/status/read.ts"
import { UserError } from "../../../../common/user-error.ts"
import { serve } from "../../../support/cli/false-daemon.ts"

test("only status 429 gives a RateLimitError", async (t) => {
  const limited = await serve(t, (response) => response.writeHead(429).end("slow down\n"))
  await t.throwsAsync(fetchActorTree(limited), { instanceOf: RateLimitError, message: "slow down" })
  const forbidden = await serve(t, (response) => response.writeHead(403).end())
  const error = await t.throwsAsync(fetchActorTree(forbidden), { instanceOf: UserError, message: "HTTP 403" })
  t.false(error instanceof RateLimitError)
})

test("a connection that closes in the middle of a response gives an error", async (t) => {
  const endpoint = await serve(t, (response) => response.write("{", () => response.destroy()))
  await t.throwsAsync(fetchActorTree(endpoint), { instanceOf: UserError, message: /^no response from node-1: / })
})

test("a response that stalls times out", async (t) => {
  const endpoint = await serve(t, (response) => response.write("{"))
  await t.throwsAsync(fetchActorTree(endpoint), { instanceOf: UserError, message: /the request timed out$/ })
})

const emptyHistory = { component: "speaker", name: "node-1", nowMs: 0, next: "a1", subnets: [], entries: [] }

test("the history of a daemon whose clock is behind is asked for in that daemon's time", async (t) => {
  const getNowMs = () => Date.now() - 86_400_000
  const entries = [{ type: "stopped", atMs: getNowMs() }]
  const server = http.createServer(({ url = "" }, response) => {
    const sinceMs = Number(new URL(url, "http://localhost").searchParams.get("since"))
    response.end(
      JSON.stringify({ ...emptyHistory, nowMs: getNowMs(), entries: entries.filter(({ atMs }) => atMs >= sinceMs) }),
    )
  })
  await once(server.listen(0, "127.0.0.1"), "listening")
  t.teardown(() => void server.close())
  const at = { host: "127.0.0.1", port: (server.address() as net.AddressInfo).port }
  t.is((await fetchHistory(at, { subjects: [], sinceMs: Date.now() - 3_600_000 })).history.entries.length, 1)
})

const serveJson = (t: Parameters<typeof serve>[0], reply: () => unknown) =>
  serve(t, (response) => response.end(JSON.stringify(reply())))

test("a history keeps only the entries that can be shown", async (t) => {
  const released = { atMs: 1, type: "address-released", service: "a/b", ips: [], deleted: true }
  const entries = [released, { ...released, service: 5 }, { atMs: 1, type: "of-a-later-version" }]
  const at = await serveJson(t, () => ({ ...emptyHistory, entries }))
  t.deepEqual((await fetchHistory(at, { subjects: [] })).history.entries, [released])
})

const status = {
  node: "node-1",
  synced: true,
  configuration: { loaded: true, stale: false, errors: [] },
  gossip: "off",
  notForwarding: [],
  conflicts: [],
  interfaces: [],
  sessions: [],
  bfd: [],
  counts: { services: 0, layer2: 0, bgp: 0 },
  services: [],
}

for (const [title, reply, problem] of [
  ["a malformed status", { ...status, node: "node-2", gossip: null }, "gossip is not an object"],
  ["a status that lacks a field", { ...status, node: "node-2", synced: undefined }, "synced is missing"],
  ["a status in another node's name", status, "node is not as expected"],
  ["a status that is not JSON", undefined, "it is not JSON"],
] as const)
  test(`${title} makes that node unknown, and the others are still shown`, async (t) => {
    const { answers, silent } = await readSpeakerStatuses([
      { name: "node-1", at: await serveJson(t, () => status) },
      { name: "node-2", at: { ...(await serveJson(t, () => reply)), name: "Pod b" } },
    ])
    const statuses = answers.map((answer) => answer.status)
    t.deepEqual(statuses, [status])
    const findings = checkSpeakers({ statuses, silent })
    t.like(findings, [{ result: "unknown", nodes: ["node-2"] }])
    t.is(silent.get("node-2"), `cannot use the reply of Pod b: ${problem}`)
  })

test("a status with endless pages ends with an error", async (t) => {
  const quiet = { announced: false, reasons: [] }
  const verdict = { decision: { kind: "ignored" }, reasons: [] }
  const services = [{ key: "a/b", ips: [], reasons: [], bgp: quiet, layer2: quiet, verdict }]
  for (const [query, step, expected] of [
    ["none", 1, 1],
    ["all", 0, 2],
    ["all", 1, 1_500],
  ] as const) {
    let pages = 0
    const at = await serveJson(t, () =>
      ++pages > 2_000 ? status : { ...status, services, continue: `a/${10_000 + pages * step}` },
    )
    await t.throwsAsync(fetchSpeakerStatus(at, { services: query }), { message: /its pages do not end$/ })
    t.is(pages, expected)
  }
})

test("speakers that agree share one verdict, also if one answers with whole Services", async (t) => {
  const quiet = { announced: false, reasons: [] }
  const ignored = { key: "a/b", verdict: { decision: { kind: "ignored" }, reasons: [] } }
  const stopped = {
    key: "a/b",
    additional: "192.0.2.9",
    verdict: { decision: { kind: "stopped", reason: "noIPAllocated" }, reasons: [] },
  }
  const replies = [
    { verdicts: [ignored] },
    { services: [{ ...ignored, ips: [], reasons: [], bgp: quiet, layer2: quiet }] },
    { verdicts: [stopped] },
  ]
  const speakers = await Promise.all(
    replies.map(async (reply) => ({ name: "", at: await serveJson(t, () => ({ ...status, ...reply })) })),
  )
  const { answers } = await readSpeakerStatuses(speakers, () => ({ services: "verdicts" }))
  const statuses = answers.map((answer) => answer.status)
  t.deepEqual(
    statuses,
    [ignored, ignored, stopped].map((one) => ({ ...status, verdicts: [one] })),
  )
  t.is(statuses[0]?.verdicts?.[0], statuses[1]?.verdicts?.[0])
})

test("a verdict with an election is not kept a second time for comparison", async (t) => {
  const election = { rule: "election", ip: "192.0.2.9", candidates: [{ node: "node-1", score: 0, digest: "00" }] }
  const withheld = { decision: { kind: "withhold", reason: "notOwner" }, reasons: [] }
  const decision = { kind: "considered", pool: "p", ips: [], bgp: withheld, layer2: withheld }
  const verdicts = [
    { key: "a/b", verdict: { decision, reasons: [] } },
    { key: "a/c", verdict: { decision: { ...decision, layer2: { ...withheld, reasons: [election] } }, reasons: [] } },
  ]
  const known = new Map<string, KeyedVerdict>()
  const at = await serveJson(t, () => ({ ...status, verdicts }))
  t.like(await fetchSpeakerStatus(at, { services: "verdicts" }, "", known), { verdicts })
  t.deepEqual([...known.values()], verdicts.slice(0, 1) as unknown)
})

test("status layer2 reads all Services from eight speakers at a time, until one of them has loaded the cluster", async (t) => {
  const queries: (string | null)[] = []
  const at = await serve(t, (response) => {
    queries.push(new URL(response.req.url ?? "", "http://speaker").searchParams.get("services"))
    response.end(JSON.stringify({ ...status, synced: queries.length > 8 }))
  })
  const { answers } = await readLayer2Statuses(Array.from({ length: 40 }, () => ({ name: "", at })))
  t.is(answers.length, 40)
  t.deepEqual(queries, [...Array<string>(16).fill("all"), ...Array<string>(24).fill("layer2")])
})

test("a reply is not read beyond 64 MiB", async (t) => {
  const at = await serve(t, (response) => response.end(Buffer.alloc(65 * 2 ** 20, " ")))
  await t.throwsAsync(fetchActorTree(at), { instanceOf: UserError, message: /it exceeds 64 MiB$/ })
})

test("a probe's result with a command for an address is refused", async (t) => {
  const answers = { clients: { observation: [{ address: "$(id)", client: "192.0.2.1", lastAgoMs: 0 }] } }
  const at = await serveJson(t, () => ({ service: "a/b", node: "node-1", atMs: 0, durationMs: 0, answers }))
  await t.throwsAsync(requestProbe(at, "a/b", ["clients"]), {
    message: "cannot use the reply of node-1: answers.clients.observation[0].address is not an IP address",
  })
})
