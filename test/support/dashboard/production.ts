import type { SourcedHistoryEntry } from "../../../actors/history/merge.ts"
import { createObjectSet } from "../../../command/admin/manifests/objects.ts"
import type { JsonObject } from "../../../common/json.ts"
import { buildViewModel } from "../../../command/ui/model/build-view-model.ts"

/** Not the default, so that commands have to find it. */
const installNamespace = "load-balancer"

const nodes = Array.from({ length: 12 }, (_, i) => `worker-${String(i + 1).padStart(2, "0")}`)
const deadNode = "worker-07"
const liveNodes = nodes.filter((node) => node !== deadNode)
const teams = ["payments", "checkout", "search", "analytics", "platform"]
const applications = [
  ["kafka-broker-external", [9094]],
  ["ingress-nginx-controller", [80, 443]],
  ["postgres-read-replica", [5432]],
  ["otel-collector-gateway", [4317, 4318]],
  ["coredns-external", [53]],
] as const
const daysAgo = (days: number) => new Date(Date.now() - days * 86_400_000).toISOString().replace(/\.\d+/, "")

const resource = (apiVersion: string, kind: string, name: string, rest: JsonObject): JsonObject => ({
  apiVersion,
  kind,
  metadata: { name, namespace: installNamespace },
  ...rest,
})
const metallb = (kind: string, name: string, rest: JsonObject) => resource("metallb.io/v1beta1", kind, name, rest)

const pod = (component: string, nodeName: string): JsonObject => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: `${component}-${nodeName}`, namespace: installNamespace, labels: { component } },
  spec: { nodeName, containers: [{ name: component, image: "troupe" }] },
  status: {
    phase: "Running",
    podIP: `192.0.2.${11 + nodes.indexOf(nodeName)}`,
    conditions: [{ type: "Ready", status: nodeName === deadNode ? "False" : "True" }],
  },
})

/**
 * Returns the objects of a cluster with 150 Services, 12 nodes and two routers. One speaker and three more BGP sessions are
 * down, two Services wait for the full pool `dmz`, and one has no endpoints. Only the first range of the pool `office` is full.
 */
export function* productionObjects(): Iterable<JsonObject> {
  for (const name of [installNamespace, ...teams]) yield { apiVersion: "v1", kind: "Namespace", metadata: { name } }

  const labels = { component: "speaker" }
  const template = { metadata: { labels }, spec: { containers: [{ name: "speaker", image: "troupe" }] } }
  yield resource("apps/v1", "DaemonSet", "speaker", { spec: { selector: { matchLabels: labels }, template } })
  yield {
    apiVersion: "rbac.authorization.k8s.io/v1",
    kind: "ClusterRoleBinding",
    metadata: { name: "speaker" },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "speaker" },
    subjects: [{ kind: "ServiceAccount", name: "default", namespace: installNamespace }],
  }
  yield pod("controller", "worker-01")

  yield metallb("IPAddressPool", "office", {
    spec: { addresses: ["192.0.2.100-192.0.2.163", "192.0.2.164-192.0.2.202"] },
  })
  yield metallb("IPAddressPool", "routed", { spec: { addresses: ["198.51.100.0/24", "2001:db8:2::/64"] } })
  yield metallb("IPAddressPool", "dmz", { spec: { addresses: ["203.0.113.140-203.0.113.147"], autoAssign: false } })
  yield metallb("L2Advertisement", "office", { spec: { ipAddressPools: ["office", "dmz"] } })
  yield metallb("BGPAdvertisement", "routed", { spec: { ipAddressPools: ["routed"] } })

  for (const [i, name] of nodes.entries()) {
    yield {
      apiVersion: "v1",
      kind: "Node",
      metadata: { name },
      status: { addresses: [{ type: "InternalIP", address: `192.0.2.${11 + i}` }] },
    }
    yield pod("speaker", name)
  }

  for (const [r, peerName] of ["tor-a", "tor-b"].entries()) {
    const peer = `192.0.2.${r + 1}`
    yield resource("metallb.io/v1beta2", "BGPPeer", peerName, {
      spec: { myASN: 64512, peerASN: 64513, peerAddress: peer },
    })
    for (const [i, node] of nodes.entries()) {
      const state =
        r === 1 && i >= 9
          ? { bgpStatus: "Active", lastError: "connection refused" }
          : { bgpStatus: "Established", establishedSince: daysAgo(9) }
      yield resource("troupe.dev/v1beta1", "BGPSessionState", `${node}-${peerName}`, {
        status: { node, peerName, peer, bfdStatus: "N/A", ...state },
      })
    }
  }

  for (let i = 0; i < 150; i++) yield* serviceObjects(i)
}

function* serviceObjects(i: number): Iterable<JsonObject> {
  const [app, numbers] = applications[Math.floor(i / 5) % 5] ?? applications[0]
  const ports = numbers.map((port) => ({ name: `p${port}`, port, protocol: port === 53 ? "UDP" : "TCP" }))
  const [namespace = "", name] = [teams[i % 5], `${app}-${Math.floor(i / 25)}`]
  const [pool, ip] =
    i < 90 ? ["office", `192.0.2.${100 + i}`] : i < 140 ? ["routed", `198.51.100.${i}`] : ["dmz", `203.0.113.${i}`]
  const isPending = i >= 148
  const annotations = { [isPending ? "metallb.io/address-pool" : "metallb.io/ip-allocated-from-pool"]: pool }

  const pending = {
    type: "troupe.dev/AddressAssigned",
    status: "False",
    reason: "AllocationFailed",
    lastTransitionTime: daysAgo(0),
    message: 'no available IPs in pool "dmz"',
  }
  yield {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name, namespace, annotations, labels: { app }, creationTimestamp: daysAgo(150 - i) },
    spec: {
      type: "LoadBalancer",
      clusterIP: `10.96.0.${i + 10}`,
      clusterIPs: [`10.96.0.${i + 10}`],
      ports,
    },
    status: isPending ? { conditions: [pending] } : { loadBalancer: { ingress: [{ ip }] } },
  }
  if (isPending || i === 50) return

  const metadata = { name, namespace, labels: { "kubernetes.io/service-name": name } }
  const endpoints = [{ addresses: [`10.244.0.${i + 1}`], nodeName: "worker-01", conditions: { ready: true } }]
  yield { apiVersion: "discovery.k8s.io/v1", kind: "EndpointSlice", addressType: "IPv4", metadata, endpoints, ports }

  const service = { serviceName: name, serviceNamespace: namespace }
  if (pool !== "routed")
    yield metallb("ServiceL2Status", `l2-${i}`, { status: { ...service, node: liveNodes[((i * i) % 97) % 11] ?? "" } })
  else
    for (const node of liveNodes)
      yield metallb("ServiceBGPStatus", `bgp-${i}-${node}`, { status: { ...service, node, peers: ["tor-a", "tor-b"] } })
}

/** Builds the view model of that cluster. */
export const productionModel = (objects: Iterable<JsonObject> = productionObjects()) =>
  buildViewModel(createObjectSet(objects, installNamespace), {
    cluster: "production",
    installNamespace,
    loadBalancerClass: "",
    atMs: Date.now(),
    answering: new Map(),
    subnets: new Map(nodes.map((name) => [name, ["192.0.2.0/24"]])),
  })

/** The history of its faults: three sessions are lost, and later nine addresses fail over. */
export const productionHistory: readonly SourcedHistoryEntry[] = [
  ...nodes.slice(9).map(
    (by, i): SourcedHistoryEntry => ({
      atMs: Date.now() - 500_000 + i,
      component: "speaker",
      by,
      type: "session-down",
      peer: "tor-b",
      address: "192.0.2.2",
      reason: "hold timer expired",
    }),
  ),
  ...liveNodes.slice(2).flatMap((by, i): SourcedHistoryEntry[] => {
    const common = { atMs: Date.now() - 90_000 + i, component: "speaker", by } as const
    const ips = [`192.0.2.${100 + i}`]
    return [
      { ...common, type: "recording-started" },
      { ...common, type: "taken-over", from: deadNode, ips },
      { ...common, type: "answers-started", ips },
    ]
  }),
]
