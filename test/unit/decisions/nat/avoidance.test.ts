import test from "ava"
import type { EndpointSliceEntry, ParsedService } from "../../../../config/objects.ts"
import {
  type AvoidanceInput,
  lingerMs,
  maxDeadPods,
  maxDetourRules,
  planAvoidance,
} from "../../../../decisions/nat/avoidance.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { buildServed, pod, serviceIp } from "../../../support/nat.ts"

function plan(
  endpoints: readonly EndpointSliceEntry[],
  service: Partial<ParsedService> = {},
  input: Partial<AvoidanceInput> = {},
) {
  const addresses = new Map([[serviceIp, buildServed(endpoints, service)]])
  return planAvoidance({ addresses, deadNodes: new Set(["n3"]), isFresh: true, before: new Map(), nowMs: 0, ...input })
}
const pods = [pod(1), pod(2), pod(3)]
const drop = { address: serviceIp, protocol: "TCP", port: 80, dead: ["10.0.0.3"] }
const living = ["10.0.0.1", "10.0.0.2"].map((address) => ({ address, port: 8080 }))

test("the Pods of a dead node are dropped, and the others get a detour", (t) => {
  t.deepEqual(plan(pods).ports, [{ ...drop, detour: { sources: "all", pods: living } }])
  t.deepEqual(plan(pods).nodes, new Map([["n3", true]]))
  t.deepEqual(plan(pods, {}, { deadNodes: new Set(["n4"]) }).ports, [])
})

test("a Service keeps its last Pods, and a Local one is not touched", (t) => {
  t.deepEqual(plan(pods, {}, { deadNodes: new Set(["n1", "n2", "n3"]) }).ports, [])
  t.deepEqual(plan([pod(1, { ready: false }), pod(2, { ready: false, serving: true }), pod(3)]).ports, [])
  t.deepEqual(plan([pod(1, { addresses: ["fd00::1"] }), pod(2, { ports: [] }), pod(3)]).ports, [])
  t.deepEqual(plan(pods, { externalTrafficPolicy: "Local" }).ports, [])
})

test("a detour has the Pods and ports that kube-proxy would choose", (t) => {
  const ports = [
    { name: "a", protocol: "TCP", port: 1 },
    { name: "b", protocol: "TCP", port: 2 },
  ]
  const named = [
    pod(1, { ports }),
    pod(1, { ports }),
    pod(2, { ports, ready: false, serving: true }),
    pod(3, { ports }),
  ]
  t.deepEqual(plan(named, { portNames: ["b"] }).ports[0]?.detour?.pods, [{ address: "10.0.0.1", port: 2 }])
  const terminating = pods.map((one) => ({ ...one, ready: false, serving: true }))
  t.deepEqual(plan(terminating).ports[0]?.detour?.pods, living)
})

test("a detour admits only the source ranges of its family", (t) => {
  const listSources = (...sourceRanges: readonly string[]) => plan(pods, { sourceRanges }).ports[0]?.detour?.sources
  t.deepEqual(listSources(" 10.1.2.3/8", "fd00::/8"), [{ address: "10.0.0.0", length: 8 }])
  t.deepEqual(listSources("fd00::/8", "nonsense"), [])
})

test("affinity, hints and old news leave only the drop", (t) => {
  t.deepEqual(plan(pods, { hasAffinity: true }).ports, [drop])
  t.deepEqual(plan(pods.map((one) => ({ ...one, hintedZones: ["a"] }))).ports, [drop])
  t.deepEqual(plan(pods, {}, { isFresh: false }).ports, [drop])
})

test("a zone keeps its last Pods", (t) => {
  t.deepEqual(plan([pod(1, { hintedZones: ["a"] }), pod(3, { hintedZones: ["b"] })]).ports, [])
})

test("a removed Pod is avoided until kube-proxy has caught up, unless its node answers or its address is in use", (t) => {
  const rest = [pod(1), pod(2)]
  const first = plan(rest, {}, { before: plan(pods).pods, nowMs: 5 })
  t.like(plan(rest, {}, { before: first.pods, nowMs: lingerMs }).ports, [drop])
  t.deepEqual(plan(rest, {}, { before: first.pods, nowMs: lingerMs + 5 }).ports, [])
  t.deepEqual(plan(rest, {}, { before: first.pods, deadNodes: new Set(["n4"]) }).ports, [])
  t.deepEqual(plan([...rest, pod(3, { nodeName: "n1" })], {}, { before: first.pods }).ports, [])
})

test("the rules have limits", (t) => {
  const served = buildServed(pods)
  const addresses = new Map(
    Array.from({ length: maxDeadPods + 1 }, (_, i) => [`10.1.${i >> 8}.${i & 255}` as Ip, served]),
  )
  const { ports } = plan([], {}, { addresses })
  t.is(ports.length, maxDeadPods)
  t.is(ports.flatMap(({ detour }) => detour?.pods ?? []).length, maxDetourRules)
})
