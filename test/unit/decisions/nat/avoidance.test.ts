import test from "ava"
import { type EndpointSliceEntry, maxSlicePorts, type ParsedService } from "../../../../config/objects.ts"
import {
  type AvoidanceInput,
  type AvoidancePlan,
  lingerMs,
  maxTargets,
  planAvoidance,
} from "../../../../decisions/nat/avoidance.ts"
import { buildServed, pod, serviceIp } from "../../../support/nat.ts"

const groupsOf = (...nodes: readonly string[]) => new Set(nodes.map((node) => `${node} ipv4 pods`))
const defaults = { deadGroups: groupsOf("n3"), nodeIps: new Set<string>(), zone: "a", nowMs: 0 }

const plan = (
  endpoints: readonly EndpointSliceEntry[],
  service: Partial<ParsedService> = {},
  { before, ...input }: Partial<AvoidanceInput> & { before?: AvoidancePlan | undefined } = {},
) => planAvoidance(serviceIp, buildServed(endpoints, service), before, { ...defaults, ...input })
const listTargets = (found: AvoidancePlan | undefined) => found?.rules.ports[0]?.targets.map(({ address }) => address)

const pods = [pod(2), pod(1), pod(3)]
const living = ["10.0.0.1", "10.0.0.2"]
const port = { protocol: "TCP", port: 80, isSticky: false, targets: living.map((address) => ({ address, port: 8080 })) }

test("the Pods that do not answer are dropped, and all others get the detour", (t) => {
  t.deepEqual(plan(pods)?.rules, { dead: ["10.0.0.3"], living: living.toReversed(), ports: [port] })
  t.is(plan(pods, {}, { deadGroups: groupsOf("n4") }), undefined)
  t.is(plan(pods, {}, { nodeIps: new Set(["10.0.0.3"]) }), undefined, "it is in the host's network")
})

test("a Service keeps its last Pods, and a Local one is not touched", (t) => {
  t.is(plan(pods, {}, { deadGroups: groupsOf("n1", "n2", "n3") }), undefined)
  t.is(plan([pod(1, { ready: false }), pod(2, { ready: false, serving: true }), pod(3)]), undefined)
  t.is(plan([pod(1, { addresses: ["fd00::1"] }), pod(2, { ports: [] }), pod(3)]), undefined)
  t.is(plan(pods, { externalTrafficPolicy: "Local" }), undefined)
})

test("a detour has the Pods and ports that kube-proxy would choose", (t) => {
  const ports = ["a", "b"].map((name, index) => ({ name, protocol: "TCP", port: index + 1 }))
  const named = [
    pod(1, { ports }),
    pod(1, { ports }),
    pod(2, { ports, ready: false, serving: true }),
    pod(3, { ports }),
  ]
  t.deepEqual(plan(named, { portNames: ["b"] })?.rules.ports[0]?.targets, [{ address: "10.0.0.1", port: 2 }])
  t.deepEqual(listTargets(plan(pods.map((one) => ({ ...one, ready: false, serving: true })))), living)
})

test("with affinity or hints, only a client that has drawn an avoided Pod is detoured", (t) => {
  t.deepEqual(plan(pods, { hasAffinity: true })?.rules, {
    dead: ["10.0.0.3"],
    living: [],
    ports: [{ ...port, isSticky: true }],
  })
  t.like(plan(pods.map((one) => ({ ...one, hintedZones: ["a"] })))?.rules, { living: [], ports: [port] })
})

test("the detour prefers the node's zone, and leaves it with its last Pod", (t) => {
  const inZones = (...zones: readonly string[]) => zones.map((zone, index) => pod(index + 1, { hintedZones: [zone] }))
  t.deepEqual(listTargets(plan(inZones("b", "a", "a"))), ["10.0.0.2"])
  t.deepEqual(listTargets(plan(inZones("b", "b", "a"))), living)
  t.deepEqual(listTargets(plan([...inZones("a"), pod(2), pod(3)])), living, "not all Pods have hints")
})

test("a removed Pod is avoided until kube-proxy has caught up, unless its node answers or its address is in use", (t) => {
  const rest = [pod(1), pod(2)]
  const before = plan(rest, {}, { before: plan(pods), nowMs: 5 })
  t.deepEqual(plan(rest, {}, { before, nowMs: lingerMs })?.rules.dead, ["10.0.0.3"])
  t.is(plan(rest, {}, { before, nowMs: lingerMs + 5 }), undefined)
  t.is(plan(rest, {}, { before, deadGroups: groupsOf("n4") }), undefined)
  t.is(plan([...rest, pod(3, { nodeName: "n1" })], {}, { before }), undefined)
})

test("a limit belongs to one Service, and names it", (t) => {
  const ports = Array.from({ length: maxSlicePorts }, (_, i) => ({ name: `p${i}`, protocol: "UDP", port: i + 1 }))
  const many = Array.from({ length: 101 }, (_, i) => pod(i + 1, { ports }))
  const large = buildServed(many, { key: "a/large", ports, portNames: ports.map(({ name }) => name) })
  const shared = { ...large, services: [...large.services, ...buildServed(pods).services] }
  const { rules, limited } = planAvoidance(serviceIp, shared, undefined, defaults) as AvoidancePlan
  t.deepEqual([limited, rules.ports.length, rules.ports.at(-1)], [["a/large"], maxSlicePorts + 1, port])
  t.is(rules.ports.flatMap(({ targets }) => targets).length, maxTargets + living.length)
})
