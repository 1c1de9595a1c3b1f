import type { DiagnosisCause } from "../../../diagnosis/diagnosis.ts"
import type { LabObject } from "../../../lab/kube.ts"
import type { LabLayout } from "../../../lab/layout.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"

/** A Service that is broken by its configuration. Services that must get an address first have names that sort first. */
export interface BrokenService {
  readonly cause: DiagnosisCause
  /** The expected first line after the name. `ADDRESS` is a placeholder for the Service's address. */
  readonly line: string
  readonly objects: readonly LabObject[]
}

const custom = (kind: string, name: string, spec: unknown, version = "v1beta1"): LabObject => ({
  apiVersion: `metallb.io/${version}`,
  kind,
  metadata: { name, namespace: systemNamespace },
  spec,
})

/** A pool without automatic assignment. */
export const pool = (name: string, address: string, more: object = {}): LabObject =>
  custom("IPAddressPool", name, { addresses: [address], autoAssign: false, ...more })

export const layer2 = (name: string, more: object = {}): LabObject =>
  custom("L2Advertisement", name, { ipAddressPools: [name], ...more })

export const bgp = (name: string, more: object = {}): LabObject =>
  custom("BGPAdvertisement", name, { ipAddressPools: [name], ...more })

export const peer = (name: string, more: object): LabObject =>
  custom("BGPPeer", name, { myASN: 64512, peerASN: 64999, ...more }, "v1beta2")

interface ServiceOptions {
  readonly annotations?: Readonly<Record<string, string>>
  readonly labels?: Readonly<Record<string, string>>
  readonly spec?: object
}

/** Without a selector the lab gives it no endpoints. */
export const service = (
  name: string,
  { annotations = {}, labels = {}, spec = {} }: ServiceOptions = {},
): LabObject => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: {
    name,
    namespace: "default",
    labels,
    annotations: Object.fromEntries(Object.entries(annotations).map(([key, value]) => [`metallb.io/${key}`, value])),
  },
  spec: { type: "LoadBalancer", selector: { app: "hello" }, ports: [{ name: "http", port: 80 }], ...spec },
})

interface At {
  readonly address: string
  readonly node?: string
  readonly ready?: boolean
}

export const slice = (name: string, endpoints: readonly At[], port = 80): LabObject => ({
  apiVersion: "discovery.k8s.io/v1",
  kind: "EndpointSlice",
  metadata: { name: `${name}-own`, namespace: "default", labels: { "kubernetes.io/service-name": name } },
  addressType: "IPv4",
  ports: [{ name: "http", port, protocol: "TCP" }],
  endpoints: endpoints.map(({ address, node, ready = true }) =>
    omitUndefined({
      addresses: [address],
      nodeName: node,
      conditions: { ready, serving: ready, terminating: false },
    }),
  ),
})

/** An unused address on the segment. */
const unusedAddress = "192.0.2.99"

const own = { spec: { selector: null } }
/** The lab's nodes serve port 80 themselves, whatever the endpoints do. */
const unserved = { spec: { selector: null, ports: [{ name: "http", port: 81 }] } }

export function brokenServices({ nodes, client, router }: LabLayout): Readonly<Record<string, BrokenService>> {
  const [first, second] = nodes
  const at = (name: string, index: number) => nodes[index]?.address ?? name
  const everywhere = nodes.map(({ name, address }) => ({ node: name, address }))

  return {
    "unknown-pool": {
      cause: "pool-unknown",
      line: 'has no address: the requested pool "segmnt" does not exist in namespace metallb-system',
      objects: [service("unknown-pool", { annotations: { "address-pool": "segmnt" } })],
    },
    "full-pool": {
      cause: "pool-full",
      line: "has no address: pool full has no free address",
      objects: [
        pool("full", "192.0.2.130/32"),
        layer2("full"),
        service("full", { annotations: { loadBalancerIPs: "192.0.2.130" } }),
        service("full-pool", { annotations: { "address-pool": "full" } }),
      ],
    },
    "pool-of-others": {
      cause: "pool-for-others",
      line: "has no address: pool others is reserved for other namespaces",
      objects: [
        pool("others", "192.0.2.131/32", { serviceAllocation: { namespaces: ["kube-system"] } }),
        layer2("others"),
        service("pool-of-others", { annotations: { "address-pool": "others" } }),
      ],
    },
    "no-pool-has-it": {
      cause: "address-in-no-pool",
      line: "has no address: the requested address 10.0.0.1 is in no pool",
      objects: [service("no-pool-has-it", { annotations: { loadBalancerIPs: "10.0.0.1" } })],
    },
    taken: {
      cause: "address-taken",
      line: "has no address: the requested address is in use by default/first-taker",
      objects: [
        pool("taken", "192.0.2.132/32"),
        layer2("taken"),
        service("first-taker", { annotations: { loadBalancerIPs: "192.0.2.132" } }),
        service("taken", { annotations: { loadBalancerIPs: "192.0.2.132" } }),
      ],
    },
    "taken-port": {
      cause: "port-in-use",
      line: "has no address: default/first-port already uses port TCP/80 on the shared address",
      objects: [
        pool("port", "192.0.2.133/32"),
        layer2("port"),
        service("first-port", { annotations: { loadBalancerIPs: "192.0.2.133", "allow-shared-ip": "k" } }),
        service("taken-port", { annotations: { loadBalancerIPs: "192.0.2.133", "allow-shared-ip": "k" } }),
      ],
    },
    "other-pods": {
      cause: "shared-address-other-pods",
      line: "has no address: the Service cannot share an address with default/first-pods, whose traffic policy or selector differs",
      objects: [
        pool("pods", "192.0.2.134/32"),
        layer2("pods"),
        service("first-pods", {
          annotations: { loadBalancerIPs: "192.0.2.134", "allow-shared-ip": "k" },
          spec: { externalTrafficPolicy: "Local" },
        }),
        service("other-pods", {
          annotations: { loadBalancerIPs: "192.0.2.134", "allow-shared-ip": "k" },
          spec: { externalTrafficPolicy: "Local", selector: { app: "other" }, ports: [{ name: "http", port: 81 }] },
        }),
      ],
    },
    nonsense: {
      cause: "request-invalid",
      line: "has no address: the IP address or pool that the Service requests is invalid",
      objects: [service("nonsense", { annotations: { loadBalancerIPs: "192.0.2.300" } })],
    },
    "other-family": {
      cause: "request-invalid",
      line: "has no address: the requested addresses do not match the Service's IP families",
      objects: [service("other-family", { annotations: { loadBalancerIPs: "2001:db8:1::200" } })],
    },
    "no-endpoints": {
      cause: "no-endpoint",
      line: "does not answer at ADDRESS: the Service has no selector and no endpoints",
      objects: [service("no-endpoints", own)],
    },
    "none-ready": {
      cause: "no-endpoint-ready",
      line: "does not answer at ADDRESS: none of the Service's Pods is ready",
      objects: [service("none-ready", own), slice("none-ready", [{ address: at("", 0), ready: false }])],
    },
    "not-advertised": {
      cause: "pool-not-advertised",
      line: "does not answer at ADDRESS: no advertisement selects pool silent",
      objects: [
        pool("silent", "192.0.2.135/32"),
        service("not-advertised", { annotations: { "address-pool": "silent" } }),
      ],
    },
    "for-others": {
      cause: "advertisement-for-other-services",
      line: "does not answer at ADDRESS: L2Advertisement selective does not select the Service",
      objects: [
        pool("selective", "192.0.2.136/32"),
        layer2("selective", { serviceSelectors: [{ matchLabels: { tier: "db" } }] }),
        service("for-others", { annotations: { "address-pool": "selective" } }),
      ],
    },
    "no-node": {
      cause: "advertisement-for-no-node",
      line: "does not answer at ADDRESS: L2Advertisement nowhere selects no node that has a speaker",
      objects: [
        pool("nowhere", "192.0.2.137/32"),
        layer2("nowhere", { nodeSelectors: [{ matchLabels: { rack: "none" } }] }),
        service("no-node", { annotations: { "address-pool": "nowhere" } }),
      ],
    },
    "shared-and-selected": {
      cause: "shared-address-and-service-selectors",
      line: "does not answer at ADDRESS: the Service's allow-shared-ip annotation cannot be combined with the serviceSelectors of its L2Advertisement",
      objects: [
        pool("shared", "192.0.2.138/32"),
        layer2("shared", { serviceSelectors: [{ matchLabels: { tier: "web" } }] }),
        service("shared-and-selected", {
          labels: { tier: "web" },
          annotations: { "address-pool": "shared", "allow-shared-ip": "k" },
        }),
      ],
    },
    "no-interface": {
      cause: "interface-missing",
      line: "does not answer at ADDRESS: the elected node NODE has no usable interface eth9",
      objects: [
        pool("eth9", "192.0.2.139/32"),
        layer2("eth9", { interfaces: ["eth9"] }),
        service("no-interface", { annotations: { "address-pool": "eth9" } }),
      ],
    },
    "local-elsewhere": {
      cause: "no-local-endpoint",
      line: "does not answer at ADDRESS: externalTrafficPolicy is Local, and no node that the advertisement selects has a ready Pod",
      objects: [
        pool("elsewhere", "192.0.2.140/32"),
        layer2("elsewhere", { nodeSelectors: [{ matchLabels: { "kubernetes.io/hostname": second?.name } }] }),
        service("local-elsewhere", {
          annotations: { "address-pool": "elsewhere" },
          spec: { selector: null, externalTrafficPolicy: "Local" },
        }),
        slice("local-elsewhere", [{ address: at("", 0), node: first?.name ?? "" }]),
      ],
    },
    "no-peer": {
      cause: "no-bgp-peer",
      line: "does not answer at ADDRESS: BGPAdvertisement no-peer names the peer missing, which does not exist",
      objects: [
        pool("no-peer", "198.51.100.131/32"),
        bgp("no-peer", { peers: ["missing"] }),
        service("no-peer", { annotations: { "address-pool": "no-peer" } }),
      ],
    },
    "no-bgp-there": {
      cause: "bgp-port-closed",
      line: `does not answer at ADDRESS: the BGP session to client (${client.address}) is down, because connections to port 179 are refused`,
      objects: [
        pool("no-bgp", "198.51.100.132/32"),
        bgp("no-bgp", { peers: ["client"] }),
        peer("client", { peerAddress: client.address }),
        service("no-bgp-there", { annotations: { "address-pool": "no-bgp" } }),
      ],
    },
    refuses: {
      cause: "endpoints-refuse",
      line: "does not answer at ADDRESS: the endpoints refuse connections on port 81",
      objects: [service("refuses", unserved), slice("refuses", everywhere, 81)],
    },
    "no-answer": {
      cause: "endpoints-silent",
      line: `does not answer at ADDRESS: ${unusedAddress} (node-1) does not answer on port 80`,
      objects: [service("no-answer", unserved), slice("no-answer", [{ address: unusedAddress, node: "node-1" }])],
    },
    "one-silent": {
      cause: "some-endpoints-silent",
      line: `is unreliable at ADDRESS: ${unusedAddress} does not answer on port 80`,
      objects: [service("one-silent", own), slice("one-silent", [...everywhere, { address: unusedAddress }])],
    },
    "one-refuses": {
      cause: "some-endpoints-refuse",
      line: `is unreliable at ADDRESS: ${router.address} refuses connections on port 80`,
      objects: [service("one-refuses", own), slice("one-refuses", [...everywhere, { address: router.address }])],
    },
  }
}
