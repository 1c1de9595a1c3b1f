import test from "ava"
import type { ClusterState } from "../../../command/admin/health/cluster-state.ts"
import { buildDiagnosisIndex } from "../../../command/admin/diagnose/diagnosis-index.ts"
import { describeDiagnoses, describeDiagnosis } from "../../../command/admin/diagnose/text.ts"
import { explainService } from "../../../command/admin/planning/explain.ts"
import type { DiagnosisCause } from "../../../diagnosis/diagnosis.ts"
import { diagnose } from "../../../diagnosis/diagnose.ts"
import type { JsonObject } from "../../../common/json.ts"
import { notificationNames } from "../../../protocols/bgp/iana.ts"
import {
  endpoints,
  installNamespace,
  machines,
  node,
  nodes,
  options,
  peer,
  pool,
  resource,
  service,
  set,
  speaker,
} from "../../support/cli/small-cluster.ts"

/** Diagnoses from the cluster's objects alone, without speakers. */

const verdictOf = (objects: readonly JsonObject[], more: Partial<ClusterState> = {}) => {
  const index = buildDiagnosisIndex({
    objects: set(...objects),
    installNamespace,
    loadBalancerClass: "",
    hasController: true,
    statuses: [],
    silent: new Map(),
    nowMs: Date.parse("2026-01-01T12:00:00Z"),
    ...more,
  })
  const known = index.listInputs("default/web")[0]
  if (known === undefined) throw new Error("no such Service")
  return diagnose(known)
}

const segment = pool("segment", ["192.0.2.200/30"])
const layer2 = resource("L2Advertisement", "l2")
const bgp = resource("BGPAdvertisement", "bgp")
const web = service("web", { ip: "192.0.2.200", pool: "segment" })
const pods = endpoints("web", ...nodes)
const annotatedService = (name: string, value: string) =>
  service("web", { annotations: { [`metallb.io/${name}`]: value } })
const markedSegment = (name: string, value: string) => ({
  ...segment,
  metadata: { name: "segment", namespace: installNamespace, annotations: { [`troupe.dev/${name}`]: value } },
})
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
const session = (name: string, bgpStatus: string, status: JsonObject = {}, peerName = "tor") => ({
  apiVersion: "troupe.dev/v1beta1",
  kind: "BGPSessionState",
  metadata: { name: `${name}.${peerName}`, namespace: installNamespace },
  status: { node: name, peerName, peer: "192.0.2.1", bgpStatus, ...status },
})
const routed = [...machines, segment, bgp, pods, web, peer("tor")]
const down = (failure: string, notification?: JsonObject) => [
  ...routed,
  ...nodes.map((name) => session(name, "Active", { failure, notification })),
]
const unresolved = { peer: "", failure: "unresolved", lastError: "the Node has no label rack" }
const received = (code: number, subcode: number) => ({ direction: "received", code, subcode })
const withoutIpv4 = (reason: string) =>
  nodes.map((name) => session(name, "Established", { blockedFamilies: [{ family: "ipv4", reason }] }))

const failures: Readonly<Record<string, readonly [DiagnosisCause, readonly JsonObject[], string]>> = {
  "there is no pool": ["no-pools", [...machines, service("web")], "has no address: there is no IPAddressPool"],
  "pools that are not valid": [
    "pools-invalid",
    [...machines, pool("segment", ["nonsense"]), service("web")],
    "has no address: the pool configuration is invalid",
  ],
  "the only pool is full": [
    "pool-full",
    [
      ...healthy,
      pool("segment", ["192.0.2.200/32"]),
      service("other", { ip: "192.0.2.200", pool: "segment" }),
      service("web"),
    ],
    "has no address: pool segment has no free address",
  ],
  "avoidBuggyIPs empties the pool": [
    "pool-full",
    [...healthy, pool("segment", ["192.0.2.255/32"], { avoidBuggyIPs: true }), service("web")],
    "has no address: pool segment has no free address: pool segment has avoidBuggyIPs, and skips addresses that end in .0 or .255",
  ],
  "an exclusion empties the pool": [
    "pool-full",
    [...healthy, markedSegment("exclude", "192.0.2.200/30"), annotatedService("address-pool", "segment")],
    "has no address: pool segment has no free address: pool segment skips the addresses in its annotation troupe.dev/exclude",
  ],
  "it requests a full pool": [
    "pool-full",
    [
      ...healthy,
      pool("segment", ["192.0.2.200/32"], { autoAssign: false }),
      service("other", { ip: "192.0.2.200", pool: "segment" }),
      annotatedService("address-pool", "segment"),
    ],
    "has no address: pool segment has no free address",
  ],
  "it requests a pool that does not exist": [
    "pool-unknown",
    [...healthy, annotatedService("address-pool", "segmnt")],
    'has no address: the requested pool "segmnt" does not exist in namespace metallb-system',
  ],
  "a pool for other namespaces": [
    "pool-for-others",
    [...machines, pool("segment", ["192.0.2.200/30"], { serviceAllocation: { namespaces: ["shop"] } }), service("web")],
    "has no address: all pools are reserved for other namespaces or Services",
  ],
  "it requests a pool for other Services": [
    "pool-for-others",
    [
      ...machines,
      pool("segment", ["192.0.2.200/30"], {
        serviceAllocation: { serviceSelectors: [{ matchLabels: { tier: "db" } }] },
      }),
      annotatedService("address-pool", "segment"),
    ],
    "has no address: pool segment is reserved for other Services",
  ],
  "all pools have autoAssign false": [
    "pool-not-automatic",
    [...machines, pool("segment", ["192.0.2.200/30"], { autoAssign: false }), service("web")],
    "has no address: pool segment must be requested by name (autoAssign: false)",
  ],
  "it requests an address that is in no pool": [
    "address-in-no-pool",
    [...healthy, annotatedService("loadBalancerIPs", "10.0.0.1")],
    "has no address: the requested address 10.0.0.1 is in no pool",
  ],
  "the requested address is taken": [
    "address-taken",
    [
      ...healthy,
      service("other", { ip: "192.0.2.200", pool: "segment" }),
      annotatedService("loadBalancerIPs", "192.0.2.200"),
    ],
    "has no address: the requested address is in use by default/other",
  ],
  "the requested address is kept by a slip in another Service's request": [
    "address-taken",
    [
      ...healthy,
      service("old", {
        ip: "192.0.2.200",
        pool: "segment",
        annotations: { "metallb.io/loadBalancerIPs": "192.0.2.204" },
      }),
      annotatedService("loadBalancerIPs", "192.0.2.200"),
      {
        apiVersion: "v1",
        kind: "ConfigMap",
        metadata: { name: "troupe-address-retention", namespace: installNamespace },
        data: { assignments: "default/old 192.0.2.200\n" },
      },
    ],
    'has no address: default/old keeps the requested address, because its own request is refused: ["192.0.2.204"] is not allowed in config',
  ],
  "the port that it would share is taken": [
    "port-in-use",
    [
      ...healthy,
      service("other", { ip: "192.0.2.200", pool: "segment", annotations: { "metallb.io/allow-shared-ip": "k" } }),
      service("web", {
        annotations: { "metallb.io/allow-shared-ip": "k", "metallb.io/loadBalancerIPs": "192.0.2.200" },
      }),
    ],
    "has no address: default/other already uses port TCP/80 on the shared address",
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
    "has no address: the Service cannot share an address with default/other, whose traffic policy or selector differs",
  ],
  "its request is invalid": [
    "request-invalid",
    [...healthy, annotatedService("loadBalancerIPs", "192.0.2.300")],
    "has no address: the IP address or pool that the Service requests is invalid",
  ],
  "it requests an address of another family": [
    "request-invalid",
    [...healthy, annotatedService("loadBalancerIPs", "2001:db8::1")],
    "has no address: the requested addresses do not match the Service's IP families",
  ],
  "two families in a cluster with one": [
    "cluster-is-single-stack",
    [...healthy, service("web", { spec: { ipFamilyPolicy: "RequireDualStack" } })],
    "has no address: the Service requires dual stack, but has only one cluster IP",
  ],
  "no endpoints": [
    "no-endpoint",
    [...machines, segment, layer2, service("web", { ip: "192.0.2.200", spec: { selector: { app: "wbe" } } })],
    "does not answer at 192.0.2.200: the Service has no endpoints",
  ],
  "no endpoint is ready": [
    "no-endpoint-ready",
    [
      ...healthy,
      { ...pods, endpoints: [{ addresses: ["10.1.0.1"], nodeName: "n1", conditions: { ready: false } }] },
      web,
    ],
    "does not answer at 192.0.2.200: none of the Service's Pods is ready",
  ],
  "policy Local, and the only Pod is on a node that may not announce": [
    "no-local-endpoint",
    [
      ...healthy,
      resource("L2Advertisement", "l2", { nodeSelectors: [{ matchLabels: { rack: "a" } }] }),
      node("n2", { rack: "a" }),
      endpoints("web", "n1"),
      local,
    ],
    "does not answer at 192.0.2.200: externalTrafficPolicy is Local, and no node that the advertisement selects has a ready Pod",
  ],
  "no advertisement for the pool": [
    "pool-not-advertised",
    [...healthy, resource("L2Advertisement", "l2", { ipAddressPools: ["other"] }), web],
    "does not answer at 192.0.2.200: no advertisement selects pool segment",
  ],
  "an advertisement for other Services": [
    "advertisement-for-other-services",
    [...healthy, resource("L2Advertisement", "l2", { serviceSelectors: [{ matchLabels: { tier: "db" } }] }), web],
    "does not answer at 192.0.2.200: L2Advertisement l2 does not select the Service",
  ],
  "an advertisement for no node": [
    "advertisement-for-no-node",
    [...healthy, resource("L2Advertisement", "l2", { nodeSelectors: [{ matchLabels: { rack: "a" } }] }), web],
    "does not answer at 192.0.2.200: L2Advertisement l2 selects no node that has a speaker",
  ],
  "a BGPAdvertisement for no node": [
    "advertisement-for-no-node",
    [...routed, resource("BGPAdvertisement", "bgp", { nodeSelectors: [{ matchLabels: { rack: "a" } }] })],
    "does not answer at 192.0.2.200: the Service's advertisement selects no node that has a speaker",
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
    "does not answer at 192.0.2.200: the Service's allow-shared-ip annotation cannot be combined with the serviceSelectors of its L2Advertisement",
  ],
  "nodes that are excluded by label": [
    "node-excluded",
    [...excluded, ...speakers, segment, layer2, pods, web],
    "does not answer at 192.0.2.200: n1, n2 and n3 have the label exclude-from-external-load-balancers",
  ],
  "nodes without network": [
    "node-network-unavailable",
    [...offline, ...speakers, segment, layer2, pods, web],
    "does not answer at 192.0.2.200: n1, n2 and n3 have the condition NetworkUnavailable",
  ],
  "nodes that are out of service": [
    "node-out-of-service",
    [...taints("node.kubernetes.io/out-of-service"), ...speakers, segment, layer2, pods, web],
    "does not answer at 192.0.2.200: n1, n2 and n3 have the taint out-of-service",
  ],
  "an address that another load balancer wrote": [
    "other-load-balancer",
    [
      ...healthy,
      {
        ...service("web", { ip: "10.9.9.9" }),
        metadata: {
          name: "web",
          namespace: "default",
          managedFields: [
            {
              manager: "kube-vip",
              subresource: "status",
              fieldsV1: { "f:status": { "f:loadBalancer": { "f:ingress": {} } } },
            },
          ],
        },
      },
    ],
    'can lose its address at any time: another program ("kube-vip") also writes status.loadBalancer',
  ],
  "a BGPAdvertisement and no BGPPeer": [
    "no-bgp-peer",
    [...machines, segment, bgp, pods, web],
    "does not answer at 192.0.2.200: there is no BGPPeer",
  ],
  "a wrong AS number": [
    "bgp-wrong-as",
    down("closed", received(2, 2)),
    "does not answer at 192.0.2.200: the BGP session to tor (192.0.2.1) is down, because the AS numbers of the BGPPeer and the router do not match",
  ],
  "a session that the router has shut down": [
    "bgp-shut-down-by-router",
    down("notification", received(6, 2)),
    "does not answer at 192.0.2.200: the BGP session to tor (192.0.2.1) is down, because the router has shut down the session",
  ],
  "a router that does not know the nodes": [
    "bgp-refused-by-router",
    down("closed"),
    "does not answer at 192.0.2.200: the BGP session to tor (192.0.2.1) is down, probably because the router closes or resets the speaker's TCP connection",
  ],
  "nodes without the label that a BGPPeer reads": [
    "bgp-peer-unresolved",
    [...routed, ...nodes.map((name) => session(name, "Idle", unresolved))],
    "does not answer at 192.0.2.200: the BGP session to tor is down, because the Node has no label rack",
  ],
  "a router that refuses the port": [
    "bgp-port-closed",
    down("refused"),
    "does not answer at 192.0.2.200: the BGP session to tor (192.0.2.1) is down, because connections to port 179 are refused",
  ],
  "a router that refuses connections after a shutdown": [
    "bgp-shut-down-by-router",
    down("refused", received(6, 2)),
    "does not answer at 192.0.2.200: the BGP session to tor (192.0.2.1) is down, probably because the router has shut down the session",
  ],
  "a shutdown does not explain later timeouts": [
    "bgp-session-down",
    down("other", received(6, 2)),
    "does not answer at 192.0.2.200: the BGP session to tor (192.0.2.1) is down",
  ],
  "a reset does not explain a later attempt that hangs": [
    "bgp-session-down",
    [
      ...routed,
      ...nodes.map((name) => session(name, "OpenSent", { failure: "notification", notification: received(6, 6) })),
    ],
    "does not answer at 192.0.2.200: the BGP session to tor (192.0.2.1) is down, probably because the router accepts the connection but sends no OPEN",
  ],
  "a router that has not enabled the address family": [
    "bgp-family-missing",
    [...routed, ...withoutIpv4("not-negotiated")],
    "does not answer at 192.0.2.200: no BGP session carries IPv4, because tor has not enabled it for the nodes",
  ],
  "one peer for each family, and the needed one is down": [
    "bgp-port-closed",
    [
      ...routed,
      peer("tor4", { peerAddress: "192.0.2.2" }),
      ...withoutIpv4("disabled"),
      ...nodes.map((name) => session(name, "Active", { failure: "refused" }, "tor4")),
    ],
    "does not answer at 192.0.2.200: the BGP session to tor4 (192.0.2.1) is down, because connections to port 179 are refused",
  ],
  "two families from a pool with one": [
    "pool-lacks-family",
    [
      ...healthy,
      service("web", {
        spec: {
          ipFamilyPolicy: "RequireDualStack",
          ipFamilies: ["IPv4", "IPv6"],
          clusterIPs: ["10.96.0.7", "fd00::7"],
        },
      }),
    ],
    "has no address: the Service requires an IPv6 address, and pool segment has no IPv6 range",
  ],
  "policy Local, and the speaker beside the only Pod is gone": [
    "no-speaker",
    [...nodes.map((name) => node(name)), speaker("n2"), speaker("n3"), segment, layer2, endpoints("web", "n1"), local],
    "does not answer at 192.0.2.200: the speaker on n1 is not running or not responding, and no other node that may announce the address has a local endpoint",
  ],
  "policy Local, and the node of the only Pod is excluded": [
    "node-excluded",
    [...healthy, ...excluded.slice(0, 1), endpoints("web", "n1"), local],
    "does not answer at 192.0.2.200: n1 has the label exclude-from-external-load-balancers",
  ],
}

for (const [name, [cause, objects, line]] of Object.entries(failures))
  test(name, (t) => {
    const found = verdictOf(objects)
    t.is(found.line, `default/web ${line}`)
    t.is(found.cause, cause)
    t.is(found.state, "broken")
    t.true(found.fix.length + found.candidates.length > 0)
  })

test("a default gateway that refuses BGP may be a virtual address", (t) => {
  const annotations = { "troupe.dev/peer-address-from": "default-gateway" }
  const byGateway = { ...peer("tor"), metadata: { name: "tor", namespace: installNamespace, annotations } }
  t.regex(verdictOf([...down("refused"), byGateway]).candidates[0]?.text ?? "", /VRRP or anycast/)
  t.notRegex(JSON.stringify(verdictOf(down("refused")).candidates), /VRRP/)
})

test("each NOTIFICATION has a cause and advice, in both directions", (t) => {
  const codes = Object.entries({ ...notificationNames, 99: { subcodes: {} } }).flatMap(([code, { subcodes }]) =>
    [0, ...Object.keys(subcodes)].map((subcode) => ({ code: Number(code), subcode: Number(subcode) })),
  )
  for (const notification of codes)
    for (const direction of ["sent", "received"]) {
      const { line, fix, candidates } = verdictOf(down("notification", { ...notification, direction }))
      t.regex(line, / is down, because /)
      t.true(fix.length + candidates.length > 0, line)
    }
  const fixOf = (direction: string) => verdictOf(down("notification", { direction, code: 2, subcode: 2 })).fix[0]?.text
  t.regex(`${fixOf("sent")} / ${fixOf("received")}`, /^Set peerASN .* \/ Set myASN /)
})

test("a controller that does not run is distinguished from one that does not write", (t) => {
  const waiting = [...healthy, service("web")]
  t.like(verdictOf(waiting, { hasController: false }), {
    cause: "controller-does-not-run",
    line: "default/web has no address: no controller is running",
  })
  t.like(verdictOf(waiting), { cause: "controller-does-not-write", certainty: "probable" })
})

test("the advice names existing objects for every installation method", (t) => {
  const commands = (objects: readonly JsonObject[]) => verdictOf(objects).fix.flatMap(({ run = [] }) => run)
  // The chart names the Deployment after its release.
  t.deepEqual(commands([...healthy, service("web")]), [
    `kubectl -n ${installNamespace} logs -l component=controller --tail=50`,
  ])
  const nowhere = { nodeSelectors: [{ matchLabels: { rack: "9" } }] }
  const elsewhere = verdictOf([...routed, resource("BGPAdvertisement", "bgp", nowhere)])
  t.is(elsewhere.cause, "advertisement-for-no-node")
  t.deepEqual(elsewhere.fix[0]?.run, `kubectl -n ${installNamespace} edit bgpadvertisements`)
})

test("a node's speaker is found regardless of the namespace's other Pods on it", (t) => {
  const pod = (name: string, component: string, nodeName: string) => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace: installNamespace, labels: { component } },
    spec: { nodeName },
    status: { podIP: "192.0.2.8", conditions: [{ type: "Ready", status: "False" }] },
  })
  const starting = nodes.map((name) => pod(`controller-${name}`, "controller", name))
  t.is(verdictOf([...healthy, web, ...starting]).line, verdictOf([...healthy, web]).line)
  const replaced = nodes.map((name) => pod(`speaker-before-${name}`, "speaker", name))
  t.is(verdictOf([...healthy, web, ...replaced]).line, verdictOf([...healthy, web]).line)
  const unready = nodes.map((name) => pod(`speaker-${name}`, "speaker", name))
  t.is(verdictOf([...healthy, web, ...unready]).cause, "no-speaker")
})

test("an invalid configuration is a warning while the previous one works", (t) => {
  const found = verdictOf([...healthy, web, peer("tor", { peerAddress: "nonsense" })])
  t.is(found.state, "unknown")
  t.regex(found.warnings.join(), /^the configuration is invalid \(BGPPeer tor: /)
})

test("healthy and unmanaged Services raise no alarm", (t) => {
  t.like(verdictOf([...healthy, web]), { state: "unknown" })
  t.like(verdictOf([...routed, session("n1", "Established")]), { state: "unknown" })
  t.like(verdictOf([...healthy, service("web", { spec: { loadBalancerClass: "x/y" } })]), { state: "unmanaged" })
  t.like(verdictOf([...healthy, service("web", { spec: { type: "ClusterIP" } })]), { state: "unmanaged" })
})

/** Diagnoses a Service that is announced now, and that n1 stopped announcing so many seconds ago. */
function afterWithdrawals(secondsAgo: readonly number[], successor: { readonly to?: string } = {}) {
  const ended = {
    type: "announcement-ended",
    service: "default/web",
    ips: [],
    protocol: "layer2",
    ...successor,
  } as const
  const entries = secondsAgo.map((seconds) => ({ ...ended, atMs: -1000 * seconds }))
  return verdictOf([...healthy, web], { histories: [{ name: "n1", nowMs: 0, entries }] })
}

test("flapping is a failure while it lasts and a warning afterwards, and one failover is neither", (t) => {
  t.is(afterWithdrawals([25, 15, 5]).cause, "announcement-flaps")
  t.is(afterWithdrawals([25, 15, 5], { to: "n2" }).cause, "announcement-flaps")
  t.like(afterWithdrawals([55, 50, 45]), {
    cause: undefined,
    warnings: ["n1 stopped announcing the address 3 times, last 45s ago"],
  })
  const { cause, warnings } = afterWithdrawals([2], { to: "n2" })
  t.deepEqual([cause, warnings], [undefined, []])
})

test("diagnose and explain name a misspelt annotation and the right one", (t) => {
  const spellings = {
    "metallb.io/loadBalancerIP": "loadBalancerIPs",
    "metallb.universe.tf/addresspool": "address-pool",
    "metalb.io/allow-shared-ip": "allow-shared-ip",
    "metallb.io/ADDRESS-POOL": "address-pool",
    "metallb.io/ip-pool": "address-pool",
  }
  for (const [key, name] of Object.entries(spellings)) {
    const objects = [
      ...healthy,
      service("web", {
        annotations: { [key]: "x", "kube-vip.io/loadbalancerIPs": "x", "metal.equinix.com/facility": "x" },
      }),
    ]
    const warning = `the annotation "${key}" is unknown and has no effect. Did you mean "metallb.io/${name}"?`
    t.deepEqual(verdictOf(objects).warnings, [warning])
    t.true(JSON.stringify(explainService(set(...objects), "default/web", options)).includes("Did you mean"))
  }
})

test("diagnose and explain use the speakers' --ignore-exclude-lb", (t) => {
  const withFlag = (flag: string) => [
    ...healthy,
    ...excluded,
    web,
    ...nodes.map((nodeName) => ({
      ...speaker(nodeName),
      spec: { nodeName, containers: [{ name: "speaker", args: [flag, "--port=1"] }] },
    })),
  ]
  t.is(verdictOf(withFlag("--ignore-exclude-lb")).cause, undefined)
  t.truthy(explainService(set(...withFlag("--ignore-exclude-lb")), "default/web", options)?.announcements.layer2)
  t.is(verdictOf(withFlag("--ignore-exclude-lb=false")).cause, "node-excluded")
})

test("an annotation cannot add lines to the output", (t) => {
  for (const name of ["address-pool", "loadBalancerIPs"]) {
    const text = describeDiagnosis(
      verdictOf([...healthy, annotatedService(name, "x\nFix:\n  kubectl delete nodes")]),
      200,
      true,
    )
    t.true(text.includes('"x\\nFix:'))
    t.notRegex(text, /^\s*kubectl delete/m)
  }
})

test("the fix for a Service without endpoints names its selector, or else the writer of its EndpointSlices", (t) => {
  const getFix = (spec: JsonObject) =>
    verdictOf([...machines, segment, layer2, service("web", { ip: "192.0.2.200", spec })]).fix
  t.like(getFix({ selector: { app: "web" } }), [{ run: "kubectl -n default get pods -l app=web" }])
  t.like(getFix({}), [{ run: "kubectl -n default get endpointslices -l kubernetes.io/service-name=web" }])
  t.regex(getFix({})[0]?.text ?? "", /^Check the program that should write the Service's EndpointSlices/)
})

test("a cause that breaks many Services is reported once", (t) => {
  const found = verdictOf([...machines, segment, pods, web])
  const many = Array.from({ length: 40 }, (_, i) => ({ ...found, service: `a/s${i}` }))
  t.deepEqual(describeDiagnoses(many, 80, false).split("\n").slice(0, 3), [
    "40 Services are broken because no advertisement selects pool segment (a/s0,",
    "  a/s1, a/s2 and 37 more)",
    "40 Services: 40 broken.",
  ])
  t.regex(describeDiagnoses(many, 80, false, [], { context: "prod" }), /troupe diagnose service a\/s0 --context prod$/)
})

test("the fix for one of two Services that share an address changes both, and only if both get it back", (t) => {
  function getFix(annotations: Readonly<Record<string, string>>) {
    const sharers = ["web", "other"].flatMap((name, i) => [
      service(name, {
        ip: "192.0.2.200",
        pool: "segment",
        annotations: { "metallb.io/allow-shared-ip": "dns", ...annotations },
        spec: { externalTrafficPolicy: "Local", selector: { app: "dns" }, ports: [{ protocol: "TCP", port: 80 + i }] },
      }),
      endpoints(name, "n1"),
    ])
    const onRack = resource("L2Advertisement", "l2", { nodeSelectors: [{ matchLabels: { rack: "a" } }] })
    return verdictOf([...healthy, onRack, node("n2", { rack: "a" }), ...sharers]).fix.at(-1)
  }
  t.regex(getFix({ "metallb.io/loadBalancerIPs": "192.0.2.200" })?.run ?? "", /patch service web other -p/)
  const { text = "", run } = getFix({}) ?? {}
  t.regex(text, /default\/web.*default\/other.*First request the address/)
  t.is(run, undefined)
})

test("a list of addresses gets the advice to use additional ones, whether or not the Service has an address", (t) => {
  for (const list of ["192.0.2.201,192.0.2.202", "192.0.2.201,192.0.2.202,fc00::1", "192.0.2.201 192.0.2.202"])
    for (const held of [{}, { ip: "192.0.2.200", pool: "segment" }]) {
      const listing = service("web", { ...held, annotations: { "metallb.io/loadBalancerIPs": list } })
      t.regex(JSON.stringify(verdictOf([...healthy, listing])), /troupe.dev\/additional-ips/, list)
    }
  t.notRegex(JSON.stringify(verdictOf([...healthy, annotatedService("loadBalancerIPs", "bad")])), /additional-ips/)
})

test("a slip in a request is a fault, although the Service keeps its address", (t) => {
  const annotations = { "metallb.io/address-pool": "segmnet" }
  const verdict = verdictOf([...healthy, service("web", { ip: "192.0.2.200", pool: "segment", annotations })])
  t.regex(JSON.stringify(verdict), /does not get what it requests.*unknown pool/)
})

test("a reservation that the Service's request overrules is named", (t) => {
  const annotations = { "metallb.io/loadBalancerIPs": "192.0.2.200" }
  const pinned = service("web", { ip: "192.0.2.200", pool: "segment", annotations })
  const verdict = verdictOf([...healthy, markedSegment("reservations", "default/web=192.0.2.201"), pinned])
  t.regex(
    JSON.stringify(verdict),
    /the reservation of 192.0.2.201 has no effect, because the Service requests 192.0.2.200/,
  )
})
