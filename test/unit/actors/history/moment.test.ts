// The past, as a command or a dashboard finds it the morning after.
import test from "ava"
import type { SourcedHistoryEntry } from "../../../../actors/history/merge.ts"
import { reconstructMoment } from "../../../../actors/history/moment.ts"
import { listMoves } from "../../../../actors/history/moves.ts"
import { listSessionChanges } from "../../../../actors/history/session-changes.ts"
import { buildPastViewModel } from "../../../../command/ui/model/past-view-model.ts"
import { productionModel } from "../../../support/dashboard/production.ts"

const hourMs = 3_600_000
const at = (hours: number, by: string, entry: object) =>
  ({
    atMs: Math.round(hours * hourMs),
    by,
    component: by === "controller" ? by : "speaker",
    ...entry,
  }) as SourcedHistoryEntry
const started = { type: "started", version: "1" }
const session = (type: string, peer = "tor") => ({ type: `session-${type}`, peer, address: "192.0.2.1" })
const web = { service: "default/web", ips: ["192.0.2.200"] }
const boot = (hours: number, node: string) => [
  at(hours, node, started),
  at(hours, node, { type: "recording-started" }),
  at(hours, node, session("wanted")),
  at(hours, node, session("up")),
]

/** `a` loses power at 3:00 and returns at 5:00. `c` is killed at some time after 6:00, and starts again at 8:00. */
const night = [
  ...["a", "b", "c"].flatMap((node) => boot(0, node)),
  at(0.1, "controller", { type: "address-assigned", ...web }),
  at(0.1, "a", { type: "announcement-started", protocol: "layer2", ...web }),
  at(0.1, "a", { type: "answers-started", ips: web.ips }),
  at(3, "b", { type: "answers-started", ips: web.ips }),
  at(3, "b", { type: "taken-over", ips: web.ips, from: "a" }),
  ...["b", "c"].map((node) => at(3, node, { type: "node-silent", node: "a" })),
  ...boot(5, "a"),
  at(6, "c", { type: "configuration-adopted" }),
  ...boot(8, "c"),
  at(9, "b", session("wanted", "new")),
  at(10, "b", session("unwanted", "new")),
  at(11, "b", { type: "stopped" }),
  ...boot(12, "b"),
]
const cover = (...names: readonly string[]) => names.map((name) => ({ name, fromMs: 0 }))
const coverage = cover("a", "b", "c")
const reconstruct = (hours: number) => reconstructMoment(night, coverage, hours * hourMs)

test("a speaker is down where the others say so, and otherwise unknown from its last sign of life to its start", (t) => {
  const list = (hours: number) => [...reconstruct(hours).speakers.values()].join(" ")
  t.deepEqual([0.05, 2, 4, 5.5, 7, 8.5, 11.5].map(list), [
    "running running running",
    "unknown running running",
    "silent running running",
    "running running running",
    "running running unknown",
    "running running running",
    "running stopped running",
  ])
})

test("a speaker that answered a dashboard was alive until then, and one that has stopped answering is unknown", (t) => {
  const heard = [
    { name: "a", fromMs: 0, heardMs: [2.9 * hourMs] },
    { name: "b", fromMs: 0, untilMs: 13 * hourMs },
  ]
  t.is(reconstructMoment(night, heard, 2 * hourMs).speakers.get("a"), "running")
  t.is(reconstructMoment(night, heard, 14 * hourMs).speakers.get("b"), "unknown")
})

test("a session counts while it is wanted, even if it never comes up", (t) => {
  const list = (hours: number) =>
    reconstruct(hours).sessions.flatMap(({ node, peer, state }) => (node === "b" ? `${peer} ${state}` : []))
  t.deepEqual([8.5, 9.5, 10.5].map(list), [["tor up"], ["tor up", "new down"], ["tor up"]])
  const now = productionModel()
  const listRouters = (hours: number) => buildPastViewModel(reconstruct(hours), 0, now).routers.map(({ name }) => name)
  t.deepEqual([8.5, 9.5].map(listRouters), [["tor"], ["new", "tor"]])
})

test("a node that was deleted, with its records, stands in the past with its address", (t) => {
  const rest = night.filter(({ by }) => by !== "a")
  const build = (hours: number) =>
    buildPastViewModel(reconstructMoment(rest, cover("b", "c"), hours * hourMs), 0, { ...productionModel(), nodes: [] })
  t.like(build(2), { nodes: [{ name: "a", speaker: "no-records" }], services: [{ layer2: ["a"] }] })
  t.like(build(2).sessions.at(-1), { node: "a", unknown: true })
  t.like(build(3.5), { nodes: [{ name: "a", speaker: "silent" }], services: [{ layer2: ["b"] }] })
  t.like(build(9).nodes, [{ name: "b" }, { name: "c" }, undefined])
})

test("the chart of a session has the state that each moment has", (t) => {
  const charts = listSessionChanges(night, coverage)
  for (let hours = 0.05; hours < 13; hours += 0.25)
    for (const { node, peer, state } of reconstruct(hours).sessions) {
      const { changes = [] } = charts.find((one) => one.node === node && one.peer === peer) ?? {}
      t.is(changes.findLast(({ atMs }) => atMs <= hours * hourMs)?.state, state, `${node} ${peer} at ${hours}`)
    }
})

const ips = web.ips
const answers = (hours: number, by: string, owner?: string) =>
  at(hours, by, { type: "answers-started", ips, ...(owner && { owner }) })
const ends = (hours: number, by: string) => at(hours, by, { type: "answers-ended", ips })
const sends = (hours: number, by: string, peer: string, ...prefixes: string[]) =>
  at(hours, by, { type: "prefixes-sent", peer, prefixes })

/** Two nodes that have run since 0:00. */
const withPair = (...entries: readonly SourcedHistoryEntry[]) => [
  ...["a", "b"].flatMap((node) => boot(0, node)),
  at(0, "controller", { type: "address-assigned", ...web }),
  ...entries,
]
const readPair = (entries: readonly SourcedHistoryEntry[], hours: number) =>
  reconstructMoment(entries, cover("a", "b"), hours * hourMs)
const listHolders = (entries: readonly SourcedHistoryEntry[], ...times: number[]) =>
  times.map((hours) => readPair(entries, hours).addresses.get("192.0.2.200")?.layer2)

test("an address is where it is answered, whatever the elections say", (t) => {
  const election = { protocol: "layer2", ...web }
  const entries = withPair(
    answers(1, "a"),
    at(2, "b", { type: "announcement-started", ...election }),
    at(3, "a", { type: "announcement-ended", ...election }),
    answers(4, "b"),
    ends(5, "b"),
    ends(6, "a"),
  )
  t.deepEqual(listHolders(entries, 0.5, 2.5, 3.5, 4.5, 5.5, 6.5), [undefined, "a", "a", "b", "a", undefined])
})

test("an address stays on a node through its speaker's restart, for which another one stands in", (t) => {
  const entries = withPair(
    answers(1, "a"),
    at(2, "a", { type: "stopped" }),
    answers(2, "b", "a"),
    ...boot(3, "a"),
    answers(4, "a"),
    ends(4, "b"),
  )
  t.deepEqual(listHolders(entries, 2.5, 3.5, 4.5), ["a", "a", "a"])
  t.like(listMoves(entries), [{ from: undefined, to: "a" }, undefined])
})

test("an address does not return to a dead node when its successor gives it up", (t) => {
  const entries = withPair(
    answers(1, "a"),
    answers(2, "b"),
    at(2, "b", { type: "taken-over", ips, from: "a" }),
    ends(3, "b"),
  )
  t.like(listMoves(entries), [{ to: "a" }, { from: "a", to: "b", isFailover: true }, { from: "b", to: undefined }])
})

test("of two nodes that miss each other, the one without its link has failed", (t) => {
  const entries = withPair(
    at(1, "a", { type: "link-down" }),
    at(1, "a", { type: "node-silent", node: "b" }),
    at(1, "b", { type: "node-silent", node: "a" }),
    at(2, "a", { type: "link-up" }),
  )
  const list = (hours: number) => [...readPair(entries, hours).speakers.values()].join(" ")
  t.deepEqual([1.5, 2.5].map(list), ["silent running", "running running"])
})

test("an address is on the routers that got it, also in an aggregate, until the speaker starts again", (t) => {
  const entries = withPair(
    sends(1, "a", "tor", "192.0.2.200/32", "2001:db8::/64"),
    sends(1, "b", "spine", "192.0.2.192/26"),
    sends(1, "b", "tor", "192.0.2.0/26"),
    at(2, "a", { type: "alive" }),
    ...boot(3, "a"),
  )
  const read = (hours: number) => readPair(entries, hours).addresses.get("192.0.2.200")
  t.deepEqual(read(1.5), { services: ["default/web"], bgp: ["a", "b"], routers: { tor: ["a"], spine: ["b"] } })
  t.deepEqual(
    [1.5, 2.5].map((hours) => readPair(entries, hours).speakers.get("a")),
    ["running", "unknown"],
  )
  t.deepEqual(read(2.5)?.bgp, ["a", "b"], "it is the last known")
  t.deepEqual(read(3.5)?.routers, { spine: ["b"] })
})

test("what a speaker of 0.2.0 announced is unknown, and its sessions are not", (t) => {
  const entries = night.filter(({ type }) => !/^(?:recording|answers)-/.test(type))
  const { speakers, sessions } = reconstructMoment(entries, coverage, 5.5 * hourMs)
  t.deepEqual([...speakers.values()], ["unknown", "unknown", "unknown"])
  t.deepEqual(
    sessions.map(({ state }) => state),
    ["up", "up", "up"],
  )
})

test("a lost session counts once, however often the verdict about its node changes", (t) => {
  const entries = withPair(
    at(1, "b", { type: "node-silent", node: "a" }),
    at(1.1, "a", { type: "node-silent", node: "b" }),
    at(1.2, "a", { type: "link-down" }),
    at(1.3, "a", session("down")),
    at(2, "a", { type: "link-up" }),
    at(2, "a", session("up")),
    at(3, "a", { type: "node-silent", node: "b" }),
  )
  const losses = listSessionChanges(entries, cover("a", "b")).map(({ lossesMs }) => lossesMs.map((ms) => ms / hourMs))
  t.deepEqual(losses, [[1.2], [3]])
})

test("a takeover from a running speaker makes its node silent only if that has lost its link", (t) => {
  const taken = at(2, "b", { type: "taken-over", ips, from: "a" })
  const read = (...entries: readonly SourcedHistoryEntry[]) => readPair(withPair(...entries), 3).speakers.get("a")
  t.deepEqual([read(taken), read(at(1, "a", { type: "link-down" }), taken)], ["running", "silent"])
})
