import test from "ava"
import type { SpeakerStatus } from "../../../../actors/announcer/messages.ts"
import type { SourcedHistoryEntry } from "../../../../actors/history/merge.ts"
import { createObjectSet } from "../../../../command/admin/manifests/objects.ts"
import {
  filterTimelineItems,
  groupTimelineItems,
  listTimelineItems,
  toTimelineEvents,
} from "../../../../command/ui/model/events.ts"
import { LiveRecords } from "../../../../command/ui/model/live-records.ts"
import { StatusBridge } from "../../../../command/ui/model/status-bridge.ts"
import { buildViewModel } from "../../../../command/ui/model/build-view-model.ts"
import type { JsonObject } from "../../../../common/json.ts"

const installNamespace = "metallb-system"

const node = (name: string): JsonObject => ({ apiVersion: "v1", kind: "Node", metadata: { name } })
const speaker = (nodeName: string, ready: boolean): JsonObject => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: `speaker-${nodeName}`, namespace: installNamespace, labels: { component: "speaker" } },
  spec: { nodeName },
  status: { conditions: [{ type: "Ready", status: ready ? "True" : "False" }] },
})
const web = (status: JsonObject): JsonObject => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: { name: "web", namespace: "default" },
  spec: { type: "LoadBalancer" },
  status,
})
const addressed = web({ loadBalancer: { ingress: [{ ip: "192.0.2.200" }] } })
const status = (kind: string, reported: JsonObject): JsonObject => ({
  apiVersion: "metallb.io/v1beta1",
  kind,
  metadata: { name: `${kind}-1`, namespace: installNamespace },
  status: { serviceNamespace: "default", serviceName: "web", ...reported },
})
const session = (bgpStatus: string): JsonObject => ({
  apiVersion: "troupe.dev/v1beta1",
  kind: "BGPSessionState",
  metadata: { name: "one", namespace: installNamespace },
  status: { node: "node-1", peerName: "router", bgpStatus },
})

const rules = { cluster: "test", installNamespace, loadBalancerClass: "", atMs: 0, subnets: new Map() }

function seen(objects: readonly JsonObject[], records = new LiveRecords()) {
  const all = [node("node-1"), node("node-2"), speaker("node-2", true), ...objects]
  return buildViewModel(createObjectSet(all, installNamespace), { ...rules, answering: new Map(), records }).services[0]
}

const ips = ["192.0.2.200"]
const by = (node: string, entry: object) =>
  ({ atMs: 0, component: "speaker", by: node, ...entry }) as SourcedHistoryEntry
const recording = ["node-1", "node-2", "node-3"].map((node) => by(node, { type: "recording-started" }))

function record(...entries: readonly SourcedHistoryEntry[]): LiveRecords {
  const [records, all] = [new LiveRecords(), [...recording, ...entries]]
  records.add(all, all)
  return records
}

test("the model gives the reason why a Service is unreachable", (t) => {
  const [up, down] = [speaker("node-1", true), speaker("node-1", false)]
  const layer2 = status("ServiceL2Status", { node: "node-1" })
  const bgp = status("ServiceBGPStatus", { node: "node-1", peers: ["router"] })
  const waits = { conditions: [{ type: "troupe.dev/AddressAssigned", status: "False", message: "the pool is full" }] }
  const problem = (...objects: readonly JsonObject[]) => seen(objects)?.problem
  t.is(problem(web(waits)), "the pool is full")
  t.is(problem(up, addressed), "not announced by any node")
  t.is(problem(up, addressed, layer2), undefined)
  t.is(problem(down, addressed, layer2), "last announced by node-1, whose speaker is not ready")
  t.is(problem(up, addressed, bgp, session("Established")), undefined)
  t.is(problem(up, addressed, bgp, session("Active")), "all BGP sessions of the announcing nodes are down")
  // Without BGPSessionState objects, no session is known to be down.
  t.is(problem(up, addressed, bgp), undefined)
})

test("a take-over is shown before its status object is written", (t) => {
  const objects = [speaker("node-1", false), addressed, status("ServiceL2Status", { node: "node-1" })]
  const records = record(
    by("node-2", { type: "taken-over", ips, from: "node-1", reason: "it died" }),
    by("node-2", { type: "answers-started", ips }),
  )
  t.like(seen(objects, records), { layer2: ["node-2"], takeoverReason: "it died", problem: undefined })
})

test("the records outrank a status object, unless they cannot be read", (t) => {
  const objects = [speaker("node-1", true), addressed, status("ServiceL2Status", { node: "node-2" })]
  const records = record(by("node-1", { type: "answers-started", ips }))
  const first = seen(objects, records)
  t.deepEqual(first?.layer2, ["node-1"])
  records.setRead("node-3", false)
  t.is(seen(objects, records)?.layer2, first?.layer2, "an unchanged Service keeps its identity")
  for (const node of ["node-1", "node-2"]) records.setRead(node, false)
  t.deepEqual(seen(objects, records)?.layer2, ["node-2"])
})

test("during a stand-in, the Service is announced and stays on its node", (t) => {
  const records = record(by("node-2", { type: "answers-started", ips, owner: "node-1" }))
  for (const written of [["node-1"], [], ["node-2"]]) {
    const statuses = written.map((node) => status("ServiceL2Status", { node }))
    t.like(seen([speaker("node-1", false), addressed, ...statuses], records), {
      layer2: ["node-1"],
      problem: undefined,
    })
  }
})

test("a Service is not announced just because another one with its address is", (t) => {
  const records = record(
    by("node-2", { type: "announcement-started", protocol: "layer2", service: "default/dns", ips }),
    by("node-2", { type: "answers-started", ips }),
  )
  const other = status("ServiceL2Status", { node: "node-2", serviceName: "dns" })
  t.like(seen([addressed, other], records), { problem: "not announced by any node" })
})

test("an IPv6 address is not on a router that gets only IPv4", (t) => {
  const dual = web({ loadBalancer: { ingress: [{ ip: "192.0.2.200" }, { ip: "2001:db8::1" }] } })
  const records = record(
    by("node-2", { type: "prefixes-sent", peer: "both", prefixes: ["192.0.2.200/32", "2001:db8::1/128"] }),
    by("node-2", { type: "prefixes-sent", peer: "old", prefixes: ["192.0.2.200/32"] }),
  )
  const blockedFamilies = [{ family: "ipv6", reason: "disabled" }]
  const old = { ...session(""), status: { node: "node-2", peerName: "old", bgpStatus: "Established", blockedFamilies } }
  const list = (...more: readonly JsonObject[]) =>
    seen([dual, status("ServiceBGPStatus", { node: "node-2", peers: ["both", "old"] }), ...more], records)?.parts?.map(
      ({ addresses, routers }) => `${addresses.join()} ${routers?.join() ?? ""}`,
    )
  const expected = ["192.0.2.200 both,old", "2001:db8::1 both"]
  t.deepEqual(list(), expected)
  records.setRead("node-2", false)
  t.deepEqual(list(old), expected, "without the records, the session's state tells")
})

test("nodes with addresses in one subnet share a segment, regardless of their other interfaces", (t) => {
  const at = (name: string, address: string): JsonObject => ({
    ...node(name),
    status: { addresses: [{ type: "InternalIP", address }] },
  })
  const objects = [
    at("node-1", "10.0.1.1"),
    at("node-2", "10.0.1.2"),
    at("node-3", "10.0.2.1"),
    at("node-4", "10.0.3.1"),
  ]
  const subnets = new Map([
    ["node-1", ["10.244.0.0/16", "10.0.1.0/24"]],
    ["node-2", ["10.0.1.0/24", "10.244.0.0/16"]],
    ["node-3", ["10.0.2.0/24"]],
    ["node-4", ["10.0.3.1/32"]],
  ])
  const { nodes } = buildViewModel(createObjectSet(objects, installNamespace), {
    ...rules,
    answering: new Map(),
    subnets,
  })
  t.deepEqual(
    nodes.map(({ segment }) => segment),
    ["10.0.1.0/24", "10.0.1.0/24", "10.0.2.0/24", undefined],
  )
})

test("a powered-off node is shown as down while Kubernetes still reports it as Ready", (t) => {
  const report = (
    name: string,
    silent: readonly string[],
    answered: readonly string[],
    renewTime = "1970-01-01T00:00:10.000000Z",
  ): JsonObject => ({
    apiVersion: "troupe.dev/v1beta1",
    kind: "SilentNodeReport",
    metadata: { name, namespace: installNamespace },
    spec: {
      node: name,
      renewTime,
      silent: silent.map((node) => ({ node, forMilliseconds: 2000 })),
      answered,
    },
  })

  const names = ["node-1", "node-2", "node-3"]
  const cluster = names.flatMap((name) => [node(name), speaker(name, true)])
  const speakers = (...reports: readonly JsonObject[]) =>
    buildViewModel(createObjectSet([...cluster, ...reports], installNamespace), {
      ...rules,
      answering: new Map(),
    }).nodes.map((one) => one.speaker)

  // The last report of node-1 is from before it lost its power, and does not count.
  const gone = [report("node-1", ["node-3"], ["node-2"]), report("node-2", ["node-1"], ["node-3"])]
  t.deepEqual(speakers(...gone), ["silent", "ready", "ready"])
  t.deepEqual(speakers(report("node-1", ["node-2", "node-3"], [])), ["ready", "ready", "ready"], "its own link is cut")

  const ahead = report("node-2", ["node-1"], ["node-3"], "1970-01-01T00:05:00.000000Z")
  t.deepEqual(speakers(ahead), ["silent", "ready", "ready"], "the writer's clock is ahead")
  t.deepEqual(speakers(ahead, speaker("node-2", false)), ["ready", "not-ready", "ready"], "the writer is gone")

  const ofTwo = (...reports: readonly JsonObject[]) => speakers(...reports, speaker("node-3", false)).slice(0, 2)
  const alone = report("node-2", ["node-1"], [])
  t.deepEqual(ofTwo(alone), ["silent", "ready"], "the last of two hears nobody")
  t.deepEqual(ofTwo(alone, report("node-1", ["node-2"], [])), ["ready", "ready"], "each misses the other")
})

const tell = (...entries: readonly SourcedHistoryEntry[]) => toTimelineEvents(entries).map(({ text }) => text)
const won = { type: "announcement-started", service: "default/web", protocol: "layer2", ips }

test("the timeline tells moves, and elections only of a speaker that records nothing else", (t) => {
  const answers = (node: string) => by(node, { type: "answers-started", ips })
  t.deepEqual(tell(...recording, answers("node-2"), by("node-1", won), answers("node-3")), [
    "node-2 began to announce 192.0.2.200 by layer 2",
    "192.0.2.200 moved from node-2 to node-3",
  ])
  t.deepEqual(tell(by("node-1", won)), ["node-1 announces 192.0.2.200 for default/web"])
})

test("two nodes share a line for their announcements", (t) => {
  const entries = ["node-2", "node-3"].map((node) => by(node, { ...won, protocol: "bgp" }))
  t.deepEqual(tell(...entries), ["node-2 and node-3 began to announce default/web by BGP"])
})

test("the timeline's search finds a pool, a prefix and a node's IP address", (t) => {
  const items = [
    by("node-1", { type: "prefixes-sent", peer: "tor", prefixes: ["192.0.2.0/24"] }),
    by("node-2", { ...won, protocol: "bgp" }),
    by("node-3", { ...won, protocol: "bgp", ips: ["2001:db8::1:0"] }),
  ]
  const range = { text: "", first: "192.0.2.199", length: 2, size: 2, taken: [] }
  const now = {
    nodes: [{ name: "node-3", addresses: ["10.0.0.3"], speaker: "ready" }],
    pools: [{ name: "office", autoAssign: true, ranges: [range], usage: [], notes: [] }],
  } as const
  const find = (search: string) =>
    filterTimelineItems(items, search, false, now)
      .map((item) => "by" in item && item.by)
      .join()
  t.deepEqual(
    ["office", "192.0.2.192/28", "192.0.2.0/28", "2001:DB8:0::/111", "2001:db8::/112", "10.0.0.3"].map(find),
    ["node-2", "node-1,node-2", "node-1", "node-3", "", "node-3"],
  )
})

test("the events of a Service include the loss of its routes", (t) => {
  const lose = (prefix: string) => by("node-1", { type: "prefixes-withdrawn", peer: "tor", prefixes: [prefix] })
  const items = [by("node-1", { ...won, protocol: "bgp" }), lose("192.0.2.0/24"), lose("192.0.2.201/32")]
  t.deepEqual(filterTimelineItems(items, "default/web", true), items.slice(0, 2))
})

test("a Service is announced while a speaker says that it stands in", (t) => {
  const standIn = { node: "node-2", liveness: { report: { standingIn: ["192.0.2.200"] } } } as unknown as SpeakerStatus
  const health = { polled: { statuses: [standIn], silent: new Map() } }
  for (const written of [[status("ServiceL2Status", { node: "node-1" })], []]) {
    const objects = createObjectSet(
      [speaker("node-1", false), speaker("node-2", true), addressed, ...written],
      installNamespace,
    )
    const options = { ...rules, answering: new Map(), isListing: true }
    t.truthy(buildViewModel(objects, options).services[0]?.problem)
    t.like(buildViewModel(objects, { ...options, health }).services[0], { key: "default/web", problem: undefined })
  }
})

test("the session of an unready speaker counts as in troupe status, once that speaker has answered", (t) => {
  const objects = createObjectSet([node("node-1"), speaker("node-1", false), session("Active")], installNamespace)
  const answer = {
    node: "node-1",
    gossip: "off",
    configuration: { errors: [] },
    counts: {},
    conflicts: [],
    notForwarding: [],
  } as unknown as SpeakerStatus
  const isListed = (statuses: readonly SpeakerStatus[]) => {
    const health = { polled: { statuses, silent: new Map() } }
    const { problems } = buildViewModel(objects, { ...rules, answering: new Map(), health }).health
    return problems.some(({ view }) => view === "sessions")
  }
  t.deepEqual([isListed([]), isListed([answer])], [false, true])
})

test("a node that does not forward has a fault, and the others have none", (t) => {
  const findings = [{ kind: "forwarding-off", result: "failed", nodes: ["node-2"], message: "off" }] as const
  const objects = createObjectSet([node("node-1"), node("node-2")], installNamespace)
  const { nodes } = buildViewModel(objects, { ...rules, answering: new Map(), health: { findings } })
  t.deepEqual(
    nodes.map(({ fault }) => fault),
    [undefined, "IP forwarding is off"],
  )
})

test("a node with the exclude label is marked, unless the speakers ignore that label", (t) => {
  const labels = { "node.kubernetes.io/exclude-from-external-load-balancers": "" }
  const findProblem = (...args: string[]) => {
    const pod = { ...speaker("node-1", true), spec: { nodeName: "node-1", containers: [{ name: "speaker", args }] } }
    const objects = createObjectSet(
      [{ ...node("node-1"), metadata: { name: "node-1", labels } }, pod],
      installNamespace,
    )
    return buildViewModel(objects, { ...rules, answering: new Map() }).nodes[0]?.problem
  }
  t.regex(findProblem() ?? "", /exclude-from-external-load-balancers/)
  t.is(findProblem("--ignore-exclude-lb"), undefined)
})

test("the timeline's filter takes a part of a name, unless something has exactly that name", (t) => {
  const common = { component: "speaker", by: "node-1", type: "announcement-started", protocol: "bgp" } as const
  const items = listTimelineItems([
    { ...common, atMs: 0, service: "shop/web", ips: ["192.0.2.2"] },
    { ...common, atMs: 9_000, service: "shop/web-2", ips: ["192.0.2.20"] },
  ])
  const find = (text: string) => groupTimelineItems(filterTimelineItems(items, text)).map(({ service }) => service)
  for (const text of ["WE", "node", "192.0.", "shop/w"]) t.deepEqual(find(text), ["shop/web", "shop/web-2"], text)
  for (const text of ["shop/web", "192.0.2.2", "192.0.2.2:80", "svc/shop/web", "shop/web node-1"])
    t.deepEqual(find(text), ["shop/web"], text)
  t.deepEqual(filterTimelineItems(items, "shop/w", true), [], "the details of a Service show no other's events")
})

test("a status counts if the last recorded answer is by a node that can no longer be read", (t) => {
  const records = record(
    by("node-2", { type: "answers-started", ips }),
    by("node-1", { atMs: 1, type: "answers-started", ips }),
  )
  records.setRead("node-1", false)
  t.deepEqual(seen([addressed, status("ServiceL2Status", { node: "node-2" })], records)?.layer2, ["node-2"])
})

test("without records, an address stays on its node between two statuses, and no longer", async (t) => {
  const ended = Promise.withResolvers<void>()
  const bridge = new StatusBridge(ended.resolve)
  const objects = createObjectSet([node("node-2"), speaker("node-2", true), addressed], installNamespace)
  const listNodes = () => buildViewModel(objects, { ...rules, answering: bridge.answering }).services[0]?.layer2
  bridge.onDeleted(ips, "node-2")
  t.deepEqual(listNodes(), ["node-2"])
  t.timeout(20_000)
  await ended.promise
  t.deepEqual(listNodes(), [])
})

test("a node that was drained through its speaker says so, although no object does", (t) => {
  const statuses = [{ node: "node-1", ineligibleReason: "drain-command" } as SpeakerStatus]
  const { nodes } = buildViewModel(createObjectSet([node("node-1"), node("node-2")], installNamespace), {
    ...rules,
    answering: new Map(),
    isListing: true,
    health: { polled: { statuses, silent: new Map() } },
  })
  t.deepEqual(
    nodes.map(({ problem }) => problem),
    ["the node was drained with `troupe drain`", undefined],
  )
})
