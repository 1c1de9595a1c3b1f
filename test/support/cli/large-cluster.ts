// Large clusters of several shapes, for the tests that count work and for the benchmark of the commands.
import type { LabObject } from "../../../lab/kube.ts"
import { installNamespace } from "./small-cluster.ts"

export interface ClusterShape {
  readonly protocols: readonly ("layer2" | "bgp")[]
  readonly servicesPerPool: number
  /** The nodes that one BGPPeer selects. */
  readonly nodesPerPeer?: number
  readonly isLocal?: true
  /** The Services that have the same address. */
  readonly sharers?: number
  /** If set, each advertisement selects one of so many zones. */
  readonly zones?: number
  /** If set, one Service in so many has two additional addresses. */
  readonly withAdditional?: number
  /** If set, each Service is dual-stack and has a namespace of its own, which its pool selects. */
  readonly hasTenants?: true
}

export const shapes = {
  bgp: { protocols: ["bgp"], servicesPerPool: 10, nodesPerPeer: 1 },
  layer2: { protocols: ["layer2"], servicesPerPool: 10 },
  local: { protocols: ["bgp"], servicesPerPool: 2_000, nodesPerPeer: 20, isLocal: true },
  shared: { protocols: ["layer2"], servicesPerPool: 2_000, sharers: 4 },
  zones: { protocols: ["layer2", "bgp"], servicesPerPool: 100, nodesPerPeer: 10, zones: 3 },
  edge: { protocols: ["layer2", "bgp"], servicesPerPool: 25, nodesPerPeer: 50, isLocal: true, withAdditional: 5 },
  tenants: { protocols: ["layer2"], servicesPerPool: 6, sharers: 2, hasTenants: true },
} as const satisfies Record<string, ClusterShape>

const times = <T>(count: number, build: (index: number) => T): T[] => Array.from({ length: count }, (_, i) => build(i))
const toAddress = (first: number, index: number) =>
  `10.${first + (index >> 15)}.${(index >> 7) & 255}.${1 + (index & 127)}`

const toIpv6 = (prefix: string, index: number) => `${prefix}::${(1 + index).toString(16)}`

const additionalBlocks = [110, 120]
const allowAdditional = { "troupe.dev/allow-additional-ips": "true" }

const own = (kind: string, name: string, fields: object, version = "metallb.io/v1beta1"): LabObject => ({
  apiVersion: version,
  kind,
  metadata: { name, namespace: installNamespace },
  ...fields,
})

/** Returns a healthy cluster, as a rule with a namespace for each ten Services. It has no status objects of speakers. */
export function buildLargeCluster(shape: ClusterShape, services: number, nodes: number): readonly LabObject[] {
  const { protocols, servicesPerPool, nodesPerPeer = 1, zones, hasTenants } = shape
  const peers = protocols.includes("bgp") ? Math.ceil(nodes / nodesPerPeer) : 0
  return [
    ...times(hasTenants ? services : Math.ceil(services / 10), (i) => ({
      apiVersion: "v1",
      kind: "Namespace",
      metadata: { name: `team-${i}`, ...(hasTenants && { labels: { tenant: `${Math.floor(i / servicesPerPool)}` } }) },
    })),
    ...times(nodes, (i) =>
      buildNode(i, { rack: `${Math.floor(i / nodesPerPeer)}`, zone: `${i % (zones ?? 1)}` }),
    ).flat(),
    ...times(peers, (i) => {
      const nodeSelectors = [{ matchLabels: { rack: `${i}` } }]
      const spec = { myASN: 64512, peerASN: 64513, peerAddress: toAddress(8, i), nodeSelectors }
      return own("BGPPeer", `tor-${i}`, { spec }, "metallb.io/v1beta2")
    }),
    ...times(Math.ceil(services / servicesPerPool), (i) => {
      const name = `pool-${i}`
      const ends = [i * servicesPerPool, (i + 1) * servicesPerPool - 1]
      const ranges = [100, ...(shape.withAdditional ? additionalBlocks : [])].map((block) =>
        ends.map((index) => toAddress(block, index)).join("-"),
      )
      const ofTenant = {
        addresses: [...ranges, ends.map((index) => toIpv6("2001:db8", index)).join("-")],
        serviceAllocation: { namespaceSelectors: [{ matchLabels: { tenant: `${i}` } }] },
      }
      const spec = {
        ipAddressPools: [name],
        ...(zones && { nodeSelectors: [{ matchLabels: { zone: `${i % zones}` } }] }),
      }
      return [
        own("IPAddressPool", name, {
          ...(shape.withAdditional && {
            metadata: { name, namespace: installNamespace, annotations: allowAdditional },
          }),
          spec: hasTenants ? ofTenant : { addresses: ranges },
        }),
        ...protocols.map((one) => own(one === "bgp" ? "BGPAdvertisement" : "L2Advertisement", name, { spec })),
      ]
    }).flat(),
    ...times(services, (i) => buildService(shape, i, nodes)).flat(),
  ]
}

function buildNode(index: number, labels: Readonly<Record<string, string>>): readonly LabObject[] {
  const name = `node-${index}`
  const address = toAddress(0, index)
  const conditions = [{ type: "Ready", status: "True" }]
  return [
    {
      apiVersion: "v1",
      kind: "Node",
      metadata: { name, labels },
      status: { addresses: [{ type: "InternalIP", address }], conditions },
    },
    {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: `speaker-${index}`, namespace: installNamespace, labels: { component: "speaker" } },
      spec: { nodeName: name, containers: [{ name: "speaker", image: "registry.example/troupe:1" }] },
      status: { phase: "Running", podIP: address, conditions },
    },
  ]
}

function buildService(shape: ClusterShape, index: number, nodes: number): readonly LabObject[] {
  const { servicesPerPool, sharers = 1, isLocal, withAdditional, hasTenants } = shape
  const identity = { name: `app-${index}`, namespace: `team-${hasTenants ? index : Math.floor(index / 10)}` }
  const first = index - (index % sharers)
  const hasAdditional = withAdditional !== undefined && index % withAdditional === 0
  const additional = hasAdditional ? additionalBlocks.map((block) => toAddress(block, index)) : []
  const annotations = {
    ...(hasAdditional && { "troupe.dev/additional-ips": additional.join() }),
    "metallb.io/ip-allocated-from-pool": `pool-${Math.floor(first / servicesPerPool)}`,
    ...(sharers > 1 && { "metallb.io/allow-shared-ip": `key-${first}` }),
  }
  const ports = [{ name: "http", protocol: "TCP", port: 80 + index - first }]
  const clusterIP = toAddress(96, 4_096 + index)
  const main = [toAddress(100, first), ...(hasTenants ? [toIpv6("2001:db8", first)] : [])]
  return [
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { ...identity, annotations },
      spec: {
        type: "LoadBalancer",
        selector: { app: identity.name },
        ports,
        clusterIP,
        clusterIPs: hasTenants ? [clusterIP, toIpv6("fd00:10:96", 4_096 + index)] : [clusterIP],
        ipFamilies: hasTenants ? ["IPv4", "IPv6"] : ["IPv4"],
        ipFamilyPolicy: hasTenants ? "RequireDualStack" : "SingleStack",
        allocateLoadBalancerNodePorts: false,
        externalTrafficPolicy: isLocal ? "Local" : "Cluster",
      },
      status: { loadBalancer: { ingress: [...main, ...additional].map((ip) => ({ ip })) } },
    },
    {
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: { ...identity, labels: { "kubernetes.io/service-name": identity.name } },
      addressType: "IPv4",
      ports,
      endpoints: times(3, (replica) => ({
        addresses: [toAddress(200 + replica, index)],
        nodeName: `node-${(index + replica) % nodes}`,
        conditions: { ready: true, serving: true, terminating: false },
      })),
    },
  ]
}
