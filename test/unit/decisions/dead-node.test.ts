// Each row adds evidence that keeps a node from being declared dead.
import test from "ava"
import {
  decideDeadNode,
  type DeadNodeEvidence,
  type DeadNodeReason,
  describeDeadNodeReason,
} from "../../../decisions/dead-node.ts"
import type { NodeSilence } from "../../../cluster/node-watch/watch.ts"

const report = (silent: Readonly<Record<string, number>>, ...answered: readonly string[]): NodeSilence => ({
  silentForMs: new Map(Object.entries(silent)),
  answered,
})
const fine = { isNotReady: false, isCordoned: false }
const nodes = new Map(["alpha", "bravo", "charlie", "delta", "echo", "foxtrot"].map((name) => [name, fine]))
/** delta is dead, and two speakers report it. */
const evidence: DeadNodeEvidence = {
  node: "delta",
  reports: new Map([
    ["alpha", report({ delta: 300 }, "bravo", "charlie")],
    ["bravo", report({ delta: 400 }, "alpha", "charlie")],
  ]),
  late: new Set(),
  nodes,
  dead: new Set(),
  answersController: "no",
  isLeaseRenewed: false,
  connectedForMs: 60_000,
  limits: { afterMs: 0, atOnce: 1 },
}
const with_ = (name: string, is: Partial<typeof fine>) => new Map([...nodes, [name, { ...fine, ...is }]])
const reports = (...all: readonly (readonly [string, NodeSilence])[]) => new Map(all)

type Row = readonly [string, Partial<DeadNodeEvidence>, DeadNodeReason["rule"] | "dead"]
const rows: readonly Row[] = [
  ["two speakers agree", {}, "dead"],
  ["one speaker alone", { reports: reports(["alpha", report({ delta: 300 }, "bravo")]) }, "single-report"],
  [
    "two speakers, but one of them receives nothing because its own link is cut",
    { reports: reports(["alpha", report({ delta: 300 }, "bravo")], ["bravo", report({ delta: 300 })]) },
    "single-report",
  ],
  [
    "a third speaker reaches it",
    { reports: new Map([...evidence.reports, ["charlie", report({}, "alpha", "bravo", "delta")]]) },
    "responds-to-speaker",
  ],
  [
    "another node is silent too, as in a network partition",
    { reports: new Map([...evidence.reports, ["charlie", report({ delta: 300, echo: 300 }, "alpha")]]) },
    "others-unresponsive",
  ],
  ["one of them could not reach the API server until now", { late: new Set(["bravo"]) }, "reported-late"],
  ["it answers the controller", { answersController: "yes" }, "responds-to-controller"],
  ["the controller has only just started to probe it", { answersController: "not-known-yet" }, "probe-pending"],
  ["its kubelet renews its Lease", { isLeaseRenewed: true }, "lease-renewed"],
  ["it is cordoned", { nodes: with_("delta", { isCordoned: true }) }, "cordoned"],
  ["Kubernetes has found out", { nodes: with_("delta", { isNotReady: true }) }, "node-not-ready"],
  ["the controller has just come back to the API server", { connectedForMs: 2_000 }, "recent-api-outage"],
  ["another node is dead already", { dead: new Set(["alpha"]) }, "too-many-dead"],
  ["two nodes may be dead at a time", { dead: new Set(["alpha"]), limits: { afterMs: 0, atOnce: 2 } }, "dead"],
  [
    "never more than a third of the cluster",
    { nodes: new Map([...nodes].slice(2, 4)), limits: { afterMs: 0, atOnce: 9 } },
    "too-many-dead",
  ],
  ["it has to be silent for longer", { limits: { afterMs: 5_000, atOnce: 1 } }, "too-short"],
  ["it is already dead, and its witnesses restart", { dead: new Set(["delta"]), reports: new Map() }, "dead"],
  ["there is no report", { reports: new Map() }, "no-reports"],
]
for (const [name, change, expected] of rows) {
  test(name, (t) => {
    const { decision, reasons } = decideDeadNode({ ...evidence, ...change })
    t.is(decision === "dead" ? "dead" : reasons.at(-1)?.rule, expected)
    for (const reason of reasons) t.notRegex(describeDeadNodeReason(reason), /undefined|NaN|Infinity/)
  })
}
