import { createObjectSet, type ObjectSet } from "../../../command/admin/manifests/objects.ts"
import type { Manifest } from "../../../command/admin/manifests/parse.ts"
import { getObjectAt, type JsonObject } from "../../../common/json.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"

/** API objects for tests of plan and explain. */

export const installNamespace = "metallb-system"
export const options = { installNamespace, loadBalancerClass: "" }

export const manifest = (object: JsonObject): Manifest => ({ file: "test", object, findLine: () => 1 })
export const set = (...objects: JsonObject[]): ObjectSet => createObjectSet(objects, installNamespace)

export const resource = (kind: string, name: string, spec: JsonObject = {}, version = "v1beta1"): JsonObject => ({
  apiVersion: `metallb.io/${version}`,
  kind,
  metadata: { name, namespace: installNamespace },
  spec,
})
export const pool = (name: string, addresses: string[], more: JsonObject = {}) =>
  resource("IPAddressPool", name, { addresses, ...more })
export const peer = (name: string, more: JsonObject = {}) =>
  resource("BGPPeer", name, { myASN: 64512, peerASN: 64513, peerAddress: "192.0.2.1", ...more }, "v1beta2")

export const node = (name: string, labels: JsonObject = {}): JsonObject => ({
  apiVersion: "v1",
  kind: "Node",
  metadata: { name, labels },
  status: {},
})

export const speaker = (nodeName: string): JsonObject => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: `speaker-${nodeName}`, namespace: installNamespace, labels: { component: "speaker" } },
  spec: { nodeName },
  status: { podIP: "192.0.2.9" },
})

interface ServiceOptions {
  readonly ip?: string
  readonly pool?: string
  readonly annotations?: JsonObject
  readonly labels?: JsonObject
  readonly spec?: JsonObject
}

export const service = (name: string, { ip, pool, annotations = {}, labels = {}, spec = {} }: ServiceOptions = {}) => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: {
    name,
    namespace: "default",
    labels,
    annotations: omitUndefined({ "metallb.io/ip-allocated-from-pool": pool, ...annotations }),
  },
  spec: {
    type: "LoadBalancer",
    clusterIPs: ["10.96.0.7"],
    ipFamilies: ["IPv4"],
    ipFamilyPolicy: "SingleStack",
    externalTrafficPolicy: "Cluster",
    ports: [{ protocol: "TCP", port: 80 }],
    ...spec,
  },
  status: { loadBalancer: ip === undefined ? {} : { ingress: [{ ip }] } },
})

export const endpoints = (name: string, ...nodes: string[]): JsonObject => ({
  apiVersion: "discovery.k8s.io/v1",
  kind: "EndpointSlice",
  addressType: "IPv4",
  metadata: { name: `${name}-1`, namespace: "default", labels: { "kubernetes.io/service-name": name } },
  ports: [{ protocol: "TCP", port: 80 }],
  endpoints: nodes.map((nodeName) => ({ addresses: ["10.1.0.1"], nodeName, conditions: { ready: true } })),
})

export const nodes = ["n1", "n2", "n3"]
/** Three nodes with a speaker each. */
export const machines = [...nodes.map((name) => node(name)), ...nodes.map(speaker)]

/** Returns an object as `kubectl apply` leaves it, with its manifest in an annotation. */
export function applied(object: JsonObject): JsonObject {
  const metadata = getObjectAt(object, "metadata")
  const record = { "kubectl.kubernetes.io/last-applied-configuration": JSON.stringify(object) }
  return { ...object, metadata: { ...metadata, annotations: { ...getObjectAt(metadata, "annotations"), ...record } } }
}
