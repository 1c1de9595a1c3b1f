import test from "ava"
import { knowledgeOf } from "../../../admin/diagnose/knowledge.ts"
import type { Cause } from "../../../diagnosis/diagnosis.ts"
import { diagnose } from "../../../diagnosis/judge.ts"
import type { JsonObject } from "../../../kubernetes/client/json.ts"
import {
  endpoints,
  home,
  machines,
  node,
  nodes,
  peer,
  pool,
  resource,
  service,
  set,
  speaker,
} from "../../support/cli/small-cluster.ts"

/** What the objects of a cluster show alone, without a word of any speaker. */

const judge = (objects: readonly JsonObject[], controller: "runs" | "does-not-run" = "runs") => {
  const knowledge = knowledgeOf({
    objects: set(...objects),
    home,
    loadBalancerClass: "",
    controller,
    statuses: [],
    silent: new Map(),
    nowMs: Date.parse("2026-01-01T12:00:00Z"),
  })
  const known = knowledge.about("default/web")
  if (known === undefined) throw new Error("no such Service")
  return diagnose(known)
}

const segment = pool("segment", ["192.0.2.200/30"])
const layer2 = resource("L2Advertisement", "l2")
const bgp = resource("BGPAdvertisement", "bgp")
const web = service("web", { ip: "192.0.2.200", pool: "segment" })
const pods = endpoints("web", ...nodes)
const asks = (name: string, value: string) => service("web", { annotations: { [`metallb.io/${name}`]: value } })
const healthy = [...machines, segment, layer2, pods]
const taints = (key: string) =>
  nodes.map((name) => ({ ...node(name), spec: { taints: [{ key, effect: "NoSchedule" }] } }))
const speakers = nodes.map(speaker)
const excluded = nodes.map((name) => node(name, { "node.kubernetes.io/exclude-from-external-load-balancers": "" }))
const offline = nodes.map((name) => ({
  ...node(name),
  status: { conditions: [{ type: "NetworkUnavailable", status: "True" }] },
}))
const local = service("web", { ip: "192.0.2.200", pool: "segment", spec: { externalTrafficPolicy: "Local" } })
const session = (name: string, bgpStatus: string, lastError: string) => ({
  apiVersion: "troupe.dev/v1beta1",
  kind: "BGPSessionState",
  metadata: { name, namespace: home },
  status: { node: name, peerName: "tor", peer: "192.0.2.1", bgpStatus, lastError },
})
const routed = [...machines, segment, bgp, pods, web, peer("tor")]
const down = (lastError: string) => [...routed, ...nodes.map((name) => session(name, "Active", lastError))]
const assigned = (name: string, count: number, last = "11:59") => ({
  apiVersion: "v1",
  kind: "Event",
  metadata: { name, namespace: "default" },
  involvedObject: { kind: "Service", namespace: "default", name: "web" },
  reason: "nodeAssigned",
  message: `announcing from node "${name}" with protocol "layer2"`,
  count,
  lastTimestamp: `2026-01-01T${last}:00Z`,
})

const faults: Readonly<Record<string, readonly [Cause, readonly JsonObject[], string]>> = {
  "there is no pool": ["no-pools", [...machines, service("web")], "has no address: there is no IPAddressPool"],
  "pools that are not valid": [
    "pools-invalid",
    [...machines, pool("segment", ["nonsense"]), service("web")],
    "has no address: the configuration of the pools is not valid",
  ],
  "the only pool is full": [
    "pool-full",
    [
      ...healthy,
      pool("segment", ["192.0.2.200/32"]),
      service("other", { ip: "192.0.2.200", pool: "segment" }),
      service("web"),
    ],
    "has no address: pool segment has no free address for it",
  ],
  "it asks for a pool that is full": [
    "pool-full",
    [
      ...healthy,
      pool("segment", ["192.0.2.200/32"], { autoAssign: false }),
      service("other", { ip: "192.0.2.200", pool: "segment" }),
      asks("address-pool", "segment"),
    ],
    "has no address: pool segment has no free address for it",
  ],
  "it asks for a pool that is not there": [
    "pool-unknown",
    [...healthy, asks("address-pool", "segmnt")],
    "has no address: it asks for pool segmnt, which does not exist",
  ],
  "a pool for other namespaces": [
    "pool-for-others",
    [...machines, pool("segment", ["192.0.2.200/30"], { serviceAllocation: { namespaces: ["shop"] } }), service("web")],
    "has no address: all pools are for other namespaces or Services",
  ],
  "it asks for a pool for other Services": [
    "pool-for-others",
    [
      ...machines,
      pool("segment", ["192.0.2.200/30"], {
        serviceAllocation: { serviceSelectors: [{ matchLabels: { tier: "db" } }] },
      }),
      asks("address-pool", "segment"),
    ],
    "has no address: pool segment is for other Services",
  ],
  "all pools have autoAssign false": [
    "pool-not-automatic",
    [...machines, pool("segment", ["192.0.2.200/30"], { autoAssign: false }), service("web")],
    "has no address: pool segment gives addresses only to Services that ask for it (autoAssign: false)",
  ],
  "it asks for an address of no pool": [
    "address-in-no-pool",
    [...healthy, asks("loadBalancerIPs", "10.0.0.1")],
    "has no address: it asks for 10.0.0.1, which no pool has",
  ],
  "the address that it asks for is taken": [
    "address-taken",
    [...healthy, service("other", { ip: "192.0.2.200", pool: "segment" }), asks("loadBalancerIPs", "192.0.2.200")],
    "has no address: default/other has the address that it asks for",
  ],
  "the port that it would share is taken": [
    "port-taken",
    [
      ...healthy,
      service("other", { ip: "192.0.2.200", pool: "segment", annotations: { "metallb.io/allow-shared-ip": "k" } }),
      service("web", {
        annotations: { "metallb.io/allow-shared-ip": "k", "metallb.io/loadBalancerIPs": "192.0.2.200" },
      }),
    ],
    "has no address: default/other has port TCP/80 of the address already",
  ],
  "it would share the address of other Pods": [
    "shared-address-other-pods",
    [
      ...healthy,
      service("other", {
        ip: "192.0.2.200",
        pool: "segment",
        annotations: { "metallb.io/allow-shared-ip": "k" },
        spec: { externalTrafficPolicy: "Local", selector: { app: "a" } },
      }),
      service("web", {
        annotations: { "metallb.io/allow-shared-ip": "k", "metallb.io/loadBalancerIPs": "192.0.2.200" },
        spec: { externalTrafficPolicy: "Local", selector: { app: "b" }, ports: [{ protocol: "TCP", port: 81 }] },
      }),
    ],
    "has no address: it would share the address of default/other, which leads to other Pods",
  ],
  "it asks for something that makes no sense": [
    "request-invalid",
    [...healthy, asks("loadBalancerIPs", "192.0.2.300")],
    "has no address: what it asks for makes no sense",
  ],
  "it asks for an address of another family": [
    "request-invalid",
    [...healthy, asks("loadBalancerIPs", "2001:db8::1")],
    "has no address: it asks for addresses of another IP family than its own",
  ],
  "two families in a cluster with one": [
    "cluster-is-single-stack",
    [...healthy, service("web", { spec: { ipFamilyPolicy: "RequireDualStack" } })],
    "has no address: it requires two IP families, and the cluster gave it one",
  ],
  "no endpoints": [
    "no-endpoint",
    [...machines, segment, layer2, service("web", { ip: "192.0.2.200", spec: { selector: { app: "wbe" } } })],
    "does not answer at 192.0.2.200: its selector fits no Pod",
  ],
  "no endpoint is ready": [
    "no-endpoint-ready",
    [
      ...healthy,
      { ...pods, endpoints: [{ addresses: ["10.1.0.1"], nodeName: "n1", conditions: { ready: false } }] },
      web,
    ],
    "does not answer at 192.0.2.200: none of its Pods is ready",
  ],
  "policy Local, and the only Pod is where nobody may announce": [
    "no-local-endpoint",
    [
      ...healthy,
      resource("L2Advertisement", "l2", { nodeSelectors: [{ matchLabels: { rack: "a" } }] }),
      node("n2", { rack: "a" }),
      endpoints("web", "n1"),
      local,
    ],
    "does not answer at 192.0.2.200: externalTrafficPolicy is Local, and no node that may announce it has a Pod of it",
  ],
  "no advertisement for the pool": [
    "pool-not-advertised",
    [...healthy, resource("L2Advertisement", "l2", { ipAddressPools: ["other"] }), web],
    "does not answer at 192.0.2.200: no advertisement is for pool segment",
  ],
  "an advertisement for other Services": [
    "advertisement-for-other-services",
    [...healthy, resource("L2Advertisement", "l2", { serviceSelectors: [{ matchLabels: { tier: "db" } }] }), web],
    "does not answer at 192.0.2.200: L2Advertisement l2 is for other Services",
  ],
  "an advertisement for no node": [
    "advertisement-for-no-node",
    [...healthy, resource("L2Advertisement", "l2", { nodeSelectors: [{ matchLabels: { rack: "a" } }] }), web],
    "does not answer at 192.0.2.200: L2Advertisement l2 selects no node that has a speaker",
  ],
  "a BGPAdvertisement for no node": [
    "advertisement-for-no-node",
    [...routed, resource("BGPAdvertisement", "bgp", { nodeSelectors: [{ matchLabels: { rack: "a" } }] })],
    "does not answer at 192.0.2.200: its advertisement selects no node that has a speaker",
  ],
  "a BGPAdvertisement for a node that is drained": [
    "node-drained",
    [
      ...routed,
      resource("BGPAdvertisement", "bgp", { nodeSelectors: [{ matchLabels: { rack: "a" } }] }),
      { ...node("n3", { rack: "a" }), spec: { taints: [{ key: "troupe.dev/drain", effect: "NoSchedule" }] } },
    ],
    "does not answer at 192.0.2.200: n3 is drained",
  ],
  "a shared address and an advertisement that selects by Service": [
    "shared-address-and-service-selectors",
    [
      ...healthy,
      resource("L2Advertisement", "l2", { serviceSelectors: [{ matchLabels: { tier: "web" } }] }),
      service("web", {
        ip: "192.0.2.200",
        labels: { tier: "web" },
        annotations: { "metallb.io/allow-shared-ip": "k" },
      }),
    ],
    "does not answer at 192.0.2.200: it shares its address, and its L2Advertisement selects by Service",
  ],
  "advertisements that contradict each other": [
    "advertisements-conflict",
    [
      ...machines,
      segment,
      pods,
      peer("tor"),
      ...[100, 200].map((localPref) =>
        resource("BGPAdvertisement", `b${localPref}`, {
          localPref,
          serviceSelectors: [{ matchLabels: { tier: "web" } }],
        }),
      ),
      service("web", { ip: "192.0.2.200", labels: { tier: "web" } }),
    ],
    "does not answer at 192.0.2.200: two BGPAdvertisements contradict each other",
  ],
  "nodes that are excluded by label": [
    "node-excluded",
    [...excluded, ...speakers, segment, layer2, pods, web],
    "does not answer at 192.0.2.200: n1, n2 and n3 may serve no load balancer, by label",
  ],
  "nodes without network": [
    "node-network-unavailable",
    [...offline, ...speakers, segment, layer2, pods, web],
    "does not answer at 192.0.2.200: the network of n1, n2 and n3 is not available",
  ],
  "nodes that are out of service": [
    "node-out-of-service",
    [...taints("node.kubernetes.io/out-of-service"), ...speakers, segment, layer2, pods, web],
    "does not answer at 192.0.2.200: n1, n2 and n3 are out of service, by taint",
  ],
  "an address that another load balancer wrote": [
    "address-in-no-pool",
    [
      ...healthy,
      {
        ...service("web", { ip: "10.9.9.9" }),
        metadata: {
          name: "web",
          namespace: "default",
          managedFields: [{ manager: "kube-vip", subresource: "status", operation: "Update" }],
        },
      },
    ],
    "does not answer at 10.9.9.9: no pool has this address, and kube-vip has written it",
  ],
  "a BGPAdvertisement and no BGPPeer": [
    "no-bgp-peer",
    [...machines, segment, bgp, pods, web],
    "does not answer at 192.0.2.200: there is no BGPPeer to tell",
  ],
  "a wrong AS number": [
    "bgp-wrong-as",
    down("unexpected peer ASN 64513, want 64999; sent NOTIFICATION OPEN Message Error/Bad Peer AS"),
    "does not answer at 192.0.2.200: no BGP session with tor (192.0.2.1), because the AS numbers do not fit",
  ],
  "a session that the router has shut down": [
    "bgp-shut-down-by-router",
    down('peer sent NOTIFICATION Cease/Administrative Shutdown ("maintenance")'),
    "does not answer at 192.0.2.200: no BGP session with tor (192.0.2.1), because the router has shut it down",
  ],
  "a router that does not know the nodes": [
    "bgp-refused-by-router",
    down("peer closed the connection"),
    "does not answer at 192.0.2.200: no BGP session with tor (192.0.2.1), probably because the router does not know this neighbour",
  ],
  "a router that refuses the port": [
    "bgp-port-closed",
    down("connect ECONNREFUSED: connection refused"),
    "does not answer at 192.0.2.200: no BGP session with tor (192.0.2.1), because nothing listens on its port 179",
  ],
  "a leader that comes and goes": [
    "leader-bounces",
    [...healthy, web, assigned("n1", 12), assigned("n2", 11)],
    "answers now and then at 192.0.2.200: its address moves to and fro between n1 and n2",
  ],
}

for (const [name, [cause, objects, line]] of Object.entries(faults))
  test(name, (t) => {
    const found = judge(objects)
    t.is(found.line, `default/web ${line}`)
    t.is(found.cause, cause)
    t.is(found.state, "broken")
    t.true(found.fix.length > 0)
  })

test("a controller that does not run, and one that does not write", (t) => {
  const waiting = [...healthy, service("web")]
  t.like(judge(waiting, "does-not-run"), {
    cause: "controller-does-not-run",
    line: "default/web has no address: no controller runs",
  })
  t.like(judge(waiting), { cause: "controller-does-not-write", certainty: "probable" })
})

test("the advice names objects that are there, however Troupe was installed", (t) => {
  const commands = (objects: readonly JsonObject[]) => judge(objects).fix.flatMap(({ run = [] }) => run)
  // The chart calls the Deployment by the name of its release.
  t.deepEqual(commands([...healthy, service("web")]), [`kubectl -n ${home} logs -l component=controller --tail=50`])
  const nowhere = { nodeSelectors: [{ matchLabels: { rack: "9" } }] }
  const elsewhere = judge([...routed, resource("BGPAdvertisement", "bgp", nowhere)])
  t.is(elsewhere.cause, "advertisement-for-no-node")
  t.deepEqual(elsewhere.fix[0]?.run, `kubectl -n ${home} edit bgpadvertisements`)
})

test("a speaker runs on a node whatever other Pods of the namespace do there", (t) => {
  const pod = (name: string, component: string, nodeName: string) => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace: home, labels: { component } },
    spec: { nodeName },
    status: { podIP: "192.0.2.8", conditions: [{ type: "Ready", status: "False" }] },
  })
  const starting = nodes.map((name) => pod(`controller-${name}`, "controller", name))
  t.is(judge([...healthy, web, ...starting]).line, judge([...healthy, web]).line)
  const replaced = nodes.map((name) => pod(`speaker-before-${name}`, "speaker", name))
  t.is(judge([...healthy, web, ...replaced]).line, judge([...healthy, web]).line)
  const unready = nodes.map((name) => pod(`speaker-${name}`, "speaker", name))
  t.is(judge([...healthy, web, ...unready]).cause, "no-speaker")
})

test("a configuration that is not valid is a note, as long as the one before it works", (t) => {
  const found = judge([...healthy, web, peer("tor", { peerAddress: "nonsense" })])
  t.is(found.state, "unseen")
  t.regex(
    found.notes.join(),
    /^the newest configuration is not valid, and the one before it stays in force: BGPPeer tor: /,
  )
})

test("healthy, and not ours", (t) => {
  t.like(judge([...healthy, web]), { state: "unseen" })
  t.like(judge([...healthy, web, assigned("n1", 1), assigned("n2", 2)]), { state: "unseen" })
  const restarted = [assigned("n1", 12, "11:57"), assigned("n2", 11, "11:56")]
  t.like(judge([...healthy, web, ...restarted]), { state: "unseen" }, "it has come to rest")
  t.like(judge([...routed, session("n1", "Established", "")]), { state: "unseen" })
  t.like(judge([...healthy, service("web", { spec: { loadBalancerClass: "x/y" } })]), { state: "not-ours" })
  t.like(judge([...healthy, service("web", { spec: { type: "ClusterIP" } })]), { state: "not-ours" })
})
