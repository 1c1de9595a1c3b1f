import test from "ava"
import { nodeMetaVersion } from "../../../../cluster/node-meta.ts"
import { type ElectionPrecedence, selectForSpread } from "../../../../decisions/announcement/criteria.ts"
import { rankCandidates } from "../../../../decisions/announcement/election.ts"
import { describeLayer2Reason } from "../../../../decisions/announcement/layer2-reasons.ts"
import { findUnknownRules } from "../../../../decisions/announcement/ring-rules.ts"
import { ip } from "../../../support/announcer/objects.ts"

const address = ip("192.0.2.10")

/** Each node is better than the next by one criterion, and worse by the less weighty ones. */
const nodes = ["claimed", "placed", "preferred", "plain", "departing", "terminating", "podless", "unplugged"]
const getScore = (node: string) => (node === "plain" ? 0 : nodes.indexOf(node))
const inputs: ElectionPrecedence = {
  claims: new Map(["claimed", ...nodes.slice(4)].map((node, i) => [node, i + 1])),
  spread: ["placed"],
  getLastResort: (node) => (node === "unplugged" ? "no-interface" : node === "departing" ? "deleting" : undefined),
  local: {
    services: 1,
    isRequired: false,
    byNode: new Map(
      nodes.flatMap((node) =>
        node === "podless" ? [] : [[node, { serving: 1, ready: Number(node !== "terminating") }]],
      ),
    ),
  },
}

const findUnknownBeside = (version?: number) =>
  new Set(findUnknownRules([{ name: "other", ...(version && { nodeMeta: { version, macs: [] } }) }]).keys())

test("an address goes to the node that serves its clients best, and explain says why", (t) => {
  const candidates = rankCandidates(nodes.toReversed(), address, getScore, inputs)
  const text = describeLayer2Reason({ rule: "election", ip: address, candidates })
  t.deepEqual(text.split(/, digest \w{16}\)(?:, )?/), [
    "candidates for 192.0.2.10 in election order: claimed (claim 1, score 0",
    "placed (place 1, score 1",
    "preferred (score 2",
    "plain (score 0",
    "departing (last resort because the node is being deleted, claim 2, score 4",
    "terminating (a Service has only terminating endpoints on the node, claim 3, score 5",
    "podless (one Service that uses this address has no endpoint on the node, claim 4, score 6",
    "unplugged (last resort because the node cannot answer on any interface that the L2Advertisements name, claim 5, score 7",
    "",
  ])
})

test("beside MetalLB, the speakers elect the node that MetalLB elects", (t) => {
  t.deepEqual(
    rankCandidates(nodes, address, getScore, { ...inputs, unknownRules: findUnknownBeside() }),
    rankCandidates(nodes, address, getScore),
  )
})

test("in an upgrade, a rule waits for the last speaker that does not know it", (t) => {
  const knownFrom = (version: number) => [...findUnknownBeside(version - 1).difference(findUnknownBeside(version))]
  t.deepEqual([1, 2, 3].map(knownFrom), [
    ["local-endpoints", "shared-address", "node-address"],
    ["drain", "election-policies"],
    ["last-resort"],
  ])
  t.deepEqual(findUnknownBeside(nodeMetaVersion), new Set(), "a new rule needs a new version")
})

test("spread uses only preferred nodes, and avoids last-resort nodes without moving the others' addresses", (t) => {
  const isPreferred = (node: string) => Number(node !== "plain")
  const allowed = nodes.filter(isPreferred)
  t.deepEqual(selectForSpread(nodes, isPreferred, inputs, ["always"]), allowed)
  const usual = ["claimed", "placed", "preferred", "terminating", "podless"]
  t.deepEqual(selectForSpread(nodes, isPreferred, inputs, ["always", "for-now"]), usual)
})
