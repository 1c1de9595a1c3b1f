// The past, as a command or a dashboard finds it the morning after.
import test from "ava"
import type { SourcedHistoryEntry } from "../../../../actors/history/merge.ts"
import { reconstructMoment } from "../../../../actors/history/moment.ts"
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
  at(hours, node, session("wanted")),
  at(hours, node, session("up")),
]

/** `a` loses power at 3:00 and returns at 5:00. `c` is killed at some time after 6:00, and starts again at 8:00. */
const night = [
  ...["a", "b", "c"].flatMap((node) => boot(0, node)),
  at(0.1, "controller", { type: "address-assigned", ...web }),
  at(0.1, "a", { type: "announcement-started", protocol: "layer2", ...web }),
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
