import test from "ava"
import { nodeMetaVersion } from "../../../../cluster/node-meta.ts"
import { type ElectionPrecedence, selectForSpread } from "../../../../decisions/announcement/criteria.ts"
import { rankCandidates } from "../../../../decisions/announcement/election.ts"
import { describeLayer2Reason } from "../../../../decisions/announcement/layer2-reasons.ts"
import { listForeignSpeakers } from "../../../../decisions/announcement/ring-rules.ts"
import { ip } from "../../../support/announcer/objects.ts"

const address = ip("192.0.2.10")

/** Each node is better than the next by one criterion, and worse by the less weighty ones. */
const nodes = ["placed", "preferred", "plain", "departing", "terminating", "podless", "unplugged"]
const getScore = (node: string) => (node === "plain" ? 0 : nodes.indexOf(node))
const inputs: ElectionPrecedence = {
  spread: ["placed"],
  leavesEarly: true,
  getLastResort: (node) => (node === "unplugged" ? "no-interface" : node === "departing" ? "deleting" : undefined),
  local: {
    services: 1,
    isRequired: false,
    isTcp: true,
    byNode: new Map(
      nodes.flatMap((node) =>
        node === "podless" ? [] : [[node, { serving: 1, ready: Number(node !== "terminating") }]],
      ),
    ),
  },
}

test("an address goes to the node that serves its clients best, and explain says why", (t) => {
  const candidates = rankCandidates(nodes.toReversed(), address, getScore, inputs)
  const text = describeLayer2Reason({ rule: "election", ip: address, candidates })
  t.deepEqual(text.split(/, digest \w{16}\)(?:, )?/), [
    "candidates for 192.0.2.10 in election order: placed (place 1, score 0",
    "preferred (score 1",
    "plain (score 0",
    "departing (last resort because the node is being deleted, score 3",
    "terminating (a Service has only terminating endpoints on the node, score 4",
    "podless (one Service that uses this address has no endpoint on the node, score 5",
    "unplugged (last resort because the node cannot answer on any interface that the L2Advertisements name, score 6",
    "",
  ])
})

test("without connection draining, a terminating Pod does not count against its node, and explain says why", (t) => {
  const candidates = rankCandidates(["plain", "terminating"], address, getScore, { ...inputs, leavesEarly: false })
  t.regex(
    describeLayer2Reason({ rule: "election", ip: address, candidates }),
    /order: terminating \(terminating endpoints count as ready, because no connection draining/,
  )
})

test("beside MetalLB, the speakers elect the node that MetalLB elects", (t) => {
  t.deepEqual(
    rankCandidates(nodes, address, getScore, { ...inputs, isMixedRing: true }),
    rankCandidates(nodes, address, getScore),
  )
})

test("in an upgrade that changes the rules, the old speakers follow MetalLB's too, so that all elect the same node", (t) => {
  const speaker = (name: string, version: number) => ({ name, nodeMeta: { version, macs: [] } })
  const ring = [speaker("same", nodeMetaVersion), speaker("later", nodeMetaVersion + 1), { name: "metallb" }]
  t.deepEqual(listForeignSpeakers(ring), ["later", "metallb"])
})

test("spread uses only preferred nodes, and avoids last-resort nodes without moving the others' addresses", (t) => {
  const isPreferred = (node: string) => Number(node !== "plain")
  const allowed = nodes.filter(isPreferred)
  t.deepEqual(selectForSpread(nodes, isPreferred, inputs, ["always"]), allowed)
  const usual = ["placed", "preferred", "terminating", "podless"]
  t.deepEqual(selectForSpread(nodes, isPreferred, inputs, ["always", "for-now"]), usual)
})
