import test from "ava"
import { hashName, type NodeFault } from "../../../../cluster/node-meta.ts"
import type { ParsedService } from "../../../../config/objects.ts"
import type { ClusterView } from "../../../../decisions/announcement/cluster-view.ts"
import { type FaultReport, getPoolScope, selectFaults, wholeNode } from "../../../../decisions/announcement/faults.ts"
import { findLayer2Leader } from "../../../../decisions/announcement/layer2.ts"
import { decideService } from "../../../../decisions/announcement/service.ts"
import { judgeUnanswered, listUnanswered } from "../../../../decisions/announcement/unanswered.ts"
import { endpoints, ip, service, view } from "../../../support/announcer/objects.ts"
import { holding } from "../../../support/service.ts"

const noProxy: NodeFault = { cause: "no-kube-proxy", scope: wholeNode }
const closed = (protocol: "layer2" | "bgp"): NodeFault => ({
  cause: "not-forwarding",
  scope: getPoolScope(protocol, "first", "ipv4"),
})
const passGroups = new Map(["alpha", "bravo", "charlie"].map((name) => [name, 1]))

/** charlie has the fault, and is first by the hash. Returns the leader, and whether charlie's route yields. */
function decide(
  fault: NodeFault,
  over: Partial<ParsedService> = {},
  around: Partial<ClusterView> = {},
  pods = ["alpha"],
) {
  const faults = new Map([["charlie", [fault]]])
  const { decision } = decideService(service(over), endpoints(...pods), view({ faults, ...around }))
  if (decision.kind !== "considered") throw new Error(decision.kind)
  return [findLayer2Leader(decision.layer2), decision.bgp.reasons.some(({ rule }) => rule === "last-resort")]
}

test("a fault concerns only its protocol and family", (t) => {
  t.deepEqual(decide(closed("layer2")), ["bravo", false])
  t.deepEqual(decide(closed("bgp")), ["charlie", true])
  t.deepEqual(decide(closed("bgp"), holding("2001:db8::10"))[1], false)
})

test("a fault never changes a Service's last good route", (t) => {
  const local = { externalTrafficPolicy: "Local" } as const
  t.is(decide(closed("bgp"), local, {}, ["charlie"])[1], false)
  t.is(decide(closed("bgp"), local, {}, ["charlie", "alpha"])[1], true)
  t.is(decide(closed("bgp"), {}, { nodesWithoutPeer: new Set(["alpha", "bravo"]) })[1], false)
})

test("without kube-proxy, only what connection draining keeps leaves the node", (t) => {
  t.deepEqual(decide(noProxy, {}, { passGroups }), ["bravo", true])
  t.deepEqual(decide(noProxy), ["charlie", false])
  t.deepEqual(decide(noProxy, { ports: [{ protocol: "UDP", port: 53 }] }, { passGroups }), ["charlie", false])
  const sharing = { annotations: { "metallb.io/allow-shared-ip": "dns" } }
  t.deepEqual(decide(noProxy, sharing, { passGroups }), ["charlie", false])
})

test("the address of a Service with a UDP port stays on the node whose Pod is being replaced", (t) => {
  const pods = endpoints("charlie", "alpha")
  const terminating = pods.endpoints.map((one) =>
    one.nodeName === "charlie" ? { ...one, ready: false, serving: true } : one,
  )
  const elect = (protocol: "TCP" | "UDP") => {
    const local = service({ externalTrafficPolicy: "Local", ports: [{ protocol, port: 53 }] })
    const { decision } = decideService(local, { ...pods, endpoints: terminating }, view({ passGroups }))
    return decision.kind === "considered" && findLayer2Leader(decision.layer2)
  }
  t.deepEqual([elect("UDP"), elect("TCP")], ["charlie", "alpha"])
})

test("a fault counts only while a live speaker is known to be free of it", (t) => {
  const counts = (fault: NodeFault, other: Partial<FaultReport>) =>
    selectFaults(
      new Map([
        ["a", { faults: [fault], isLive: true }],
        ["b", { isLive: true, ...other }],
      ]),
    )?.has("a") === true
  const fault = closed("layer2")
  t.true(counts(fault, { faults: [] }))
  t.false(counts(fault, {}), "an older speaker would elect another node")
  t.false(counts(fault, { faults: [], isLive: false }))
  t.false(counts(fault, { faults: [], isStarting: true }))
  t.false(counts(fault, { faults: [{ ...fault, isNew: true }] }))
  t.true(counts(noProxy, { faults: [], isProxyUp: true }))
  t.false(counts(noProxy, { faults: [] }), "a speaker that has started since kube-proxy was removed")
})

test("only the nodes whose replies were dropped count as tried", (t) => {
  const { snapshot } = view()
  const address = ip("192.0.2.10")
  const unanswered = listUnanswered(new Map([[address, "a"]]), snapshot) ?? []
  t.like(unanswered, [{ node: hashName("a") }])
  const countGiven = (fault: NodeFault) => {
    const faulty = ["b", "c"].map((name) => ({ name, faults: [fault], unanswered }))
    return judgeUnanswered("a", [...faulty, { name: "d" }], ["b", "c"], [address], snapshot).size
  }
  t.deepEqual([closed("layer2"), { ...closed("layer2"), cause: "unanswered" as const }].map(countGiven), [1, 0])
})

test("one monitor's report counts only if no other speaker is heard", (t) => {
  const { snapshot } = view()
  const address = ip("192.0.2.10")
  const others = [{ name: "b", unanswered: listUnanswered(new Map([[address, "a"]]), snapshot) ?? [] }, { name: "c" }]
  const countGiven = (heard: string[]) => judgeUnanswered("a", others, heard, [address], snapshot).size
  t.deepEqual([["b", "c"], ["c"], ["b"], []].map(countGiven), [0, 0, 1, 1])
})
