import { omitUndefined } from "../common/omit-undefined.ts"
import type { LabObject } from "./kube.ts"
import { type Host, type LabLayout, nodeAsn, routerAsn } from "./layout.ts"
import type { EndpointSlice, ObjectOf, Pod, Service, ContainerStatus } from "../kubernetes/objects.ts"

/** The namespace in which the lab runs Troupe. */
export const systemNamespace = "metallb-system"
const speakerLabels = { app: "metallb", component: "speaker" }
/** The label selector of the speaker Pods. */
export const speakerSelector = Object.entries(speakerLabels)
  .map(([key, value]) => `${key}=${value}`)
  .join(",")

const buildObject = (apiVersion: string, kind: string, name: string, namespace?: string) => ({
  apiVersion,
  kind,
  metadata: namespace === undefined ? { name } : { name, namespace },
})

export const buildNamespace = (name: string): LabObject => buildObject("v1", "Namespace", name)

/** Returns a Ready Node with the host's addresses. */
export function buildNode(host: Host): LabObject {
  return {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name: host.name, labels: { "kubernetes.io/hostname": host.name } },
    status: {
      addresses: [
        { type: "InternalIP", address: host.address },
        { type: "InternalIP", address: host.address6 },
        { type: "Hostname", address: host.name },
      ],
      conditions: [
        {
          type: "Ready",
          status: "True",
          reason: "LabNode",
          message: "the test lab simulates this node and always reports it as ready",
        },
      ],
    },
  } satisfies ObjectOf<"Node">
}

const listIps = (host: Host) => [{ ip: host.address }, { ip: host.address6 }]

/** How a process last ended, as in a container's `lastState.terminated`. */
export type Termination = NonNullable<ContainerStatus["lastState"]>["terminated"]

/** Returns the speaker Pod of a node, which is Ready if `isRunning`. */
export function buildSpeakerPod(
  host: Host,
  isRunning: boolean,
  restartCount: number,
  terminated?: Termination,
): LabObject {
  const status = isRunning ? "True" : "False"
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: `speaker-${host.name}`, namespace: systemNamespace, labels: speakerLabels },
    spec: { nodeName: host.name, hostNetwork: true, containers: [{ name: "speaker", image: "troupe" }] },
    status: {
      phase: "Running",
      podIP: host.address,
      podIPs: listIps(host),
      hostIP: host.address,
      hostIPs: listIps(host),
      conditions: [
        { type: "Ready", status },
        { type: "ContainersReady", status },
      ],
      containerStatuses: [
        {
          name: "speaker",
          image: "troupe",
          imageID: "",
          ready: isRunning,
          started: isRunning,
          restartCount,
          lastState: terminated ? { terminated } : {},
        },
      ],
    },
  } satisfies Pod
}

export const buildCustomResource = (version: string, kind: string, name: string, spec: unknown): LabObject => ({
  ...buildObject(`metallb.io/${version}`, kind, name, systemNamespace),
  spec,
})

/** Builds an IPAddressPool with these addresses, and an L2Advertisement that lets any node announce them. */
export const buildLayer2Pool = (name: string, addresses: readonly string[]): LabObject[] => [
  buildCustomResource("v1beta1", "IPAddressPool", name, { addresses }),
  buildCustomResource("v1beta1", "L2Advertisement", name, { ipAddressPools: [name] }),
]

/** Returns the lab's MetalLB resources: a layer 2 pool and, if the lab has a router, a BGP pool and a BGPPeer. */
export function buildLabConfiguration(lab: LabLayout, hasRouter = true, enableGracefulRestart = true): LabObject[] {
  const layer2 = buildLayer2Pool("segment", ["192.0.2.200-192.0.2.219", "2001:db8:1::200-2001:db8:1::21f"])
  if (!hasRouter) return layer2
  return [
    ...layer2,
    buildCustomResource("v1beta1", "IPAddressPool", "routed", {
      addresses: ["198.51.100.0/28", "2001:db8:2::1-2001:db8:2::f"],
      autoAssign: false,
      avoidBuggyIPs: true,
    }),
    buildCustomResource("v1beta1", "BGPAdvertisement", "routed", { ipAddressPools: ["routed"] }),
    buildCustomResource("v1beta2", "BGPPeer", "router", {
      myASN: nodeAsn,
      peerASN: routerAsn,
      peerAddress: lab.router.address,
      dualStackAddressFamily: true,
      enableGracefulRestart,
    }),
  ]
}

/** Returns a LoadBalancer Service with port 80, IPv4 or dual-stack. */
export function buildService(name: string, pool?: string, isDualStack = false): LabObject {
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: omitUndefined<LabObject["metadata"]>({
      name,
      namespace: "default",
      annotations: pool === undefined ? undefined : { "metallb.io/address-pool": pool },
    }),
    spec: omitUndefined({
      type: "LoadBalancer",
      selector: { app: "hello" },
      ports: [{ name: "http", port: 80, targetPort: 80 }],
      ipFamilyPolicy: isDualStack ? "RequireDualStack" : undefined,
      ipFamilies: isDualStack ? ["IPv4", "IPv6"] : undefined,
    }),
  } satisfies Service
}

/** Returns an EndpointSlice with one endpoint on each of the `ready` nodes. */
export function buildEndpointSlice(
  service: { namespace: string; name: string },
  family: "IPv4" | "IPv6",
  ready: readonly Host[],
): LabObject {
  return {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: {
      name: `${service.name}-lab-${family.toLowerCase()}`,
      namespace: service.namespace,
      labels: { "kubernetes.io/service-name": service.name },
    },
    addressType: family,
    ports: [{ name: "http", port: 80, protocol: "TCP" }],
    endpoints: ready.map((host) => ({
      addresses: [family === "IPv4" ? host.address : host.address6],
      nodeName: host.name,
      conditions: { ready: true, serving: true, terminating: false },
    })),
  } satisfies EndpointSlice
}
