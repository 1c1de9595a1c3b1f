// A kube-apiserver without kubelets, and the objects that the benchmark fills it with.
import fs from "node:fs"
import { dirname, join } from "node:path"
import { findApiServerBinaries, startKubeApiServer } from "../../dev-cluster/programs/api-server.ts"
import { asString, getObjectAt } from "../../../common/json.ts"
import type { ApiRequest } from "../../../kubernetes/client/connection/api-client.ts"
import { loadApiClient } from "../../../kubernetes/client/connection/load.ts"
import { crds } from "../../../kubernetes/resources/definitions.ts"
import { getCollectionPath, type LabObject } from "../../../lab/kube.ts"
import { buildLayer2Pool, buildNamespace, buildService, systemNamespace } from "../../../lab/objects.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { nodeAddress, serviceAddress } from "../../support/bundled/network.ts"
import { putObjects } from "./etcd.ts"

export const readToken = (kubeconfig: string): string =>
  /token"?: *"?(\w+)/.exec(fs.readFileSync(kubeconfig, "utf8"))?.[1] ?? ""

const range = (from: number, to: number): readonly number[] => Array.from({ length: to - from }, (_, i) => from + i)

/** The kinds that etcd does not have under their plural. */
const etcdPrefixes: Readonly<Record<string, string>> = { Node: "minions", Service: "services/specs" }

export type BenchCluster = Awaited<ReturnType<typeof startBenchCluster>>

/** Starts etcd and kube-apiserver with the CRDs and one layer 2 pool. */
export async function startBenchCluster() {
  const found = await findApiServerBinaries()
  if (typeof found === "string") throw new Error(found)
  const server = await startKubeApiServer(found)
  const loaded = await loadApiClient({ kubeconfig: server.kubeconfig })
  if (!loaded.ok) throw new Error(loaded.error)
  const client = loaded.value
  // The server refuses requests while a CRD is not established, and when it is overloaded.
  const request = async (details: Omit<ApiRequest, "resource">): Promise<void> => {
    let problem = ""
    const attempt = async () => {
      const answer = await client.request({ ...details, resource: "bench" })
      if (!answer.ok) problem = answer.error.message
      return answer.ok || problem.includes("already exists")
    }
    await pollUntil(`waiting for ${details.path}`, 60_000, attempt, 500).catch(() =>
      Promise.reject(new Error(`${details.path}: ${problem}`)),
    )
  }
  const post = (path: string, body: unknown) => request({ verb: "create", path, body })
  const create = (object: LabObject) =>
    post(getCollectionPath({ ...object, namespace: object.metadata.namespace }), object)
  const patch = (path: string, body: unknown) =>
    request({ verb: "patch", path, body, contentType: "application/merge-patch+json" })

  for (const definition of crds) {
    await post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
      ...definition,
      spec: { ...definition.spec, conversion: { strategy: "None" } },
    })
  }
  await create(buildNamespace(systemNamespace))
  await post(`/api/v1/namespaces/${systemNamespace}/serviceaccounts`, { metadata: { name: "default" } })
  for (const object of buildLayer2Pool("bench", ["198.18.0.0/16"])) await create(object)

  const etcdSocket = join(dirname(server.kubeconfig), "etcd.sock:0")
  const pathOf = (object: LabObject) =>
    `${getCollectionPath({ ...object, namespace: object.metadata.namespace })}/${object.metadata.name}`
  /** The first object exists already. The others are stored with the defaults and managed fields that the server gave it. */
  async function storeCopies(prefix: string, [first, ...others]: readonly LabObject[]): Promise<void> {
    if (first === undefined) return
    const answer = await client.request({ verb: "get", path: pathOf(first), resource: "bench" })
    if (!answer.ok) throw new Error(answer.error.message)
    const stored = answer.value as LabObject
    await putObjects(
      etcdSocket,
      prefix,
      others.map((object) => ({
        ...stored,
        ...object,
        metadata: { ...stored.metadata, ...object.metadata, resourceVersion: "", uid: crypto.randomUUID() },
      })),
    )
  }

  /** Adds a Service with three endpoints. With `onlyOn`, only the node of that index can announce it. */
  async function addService(index: number, onlyOn?: number): Promise<void> {
    const object = serviceObject(index, onlyOn)
    await create(sliceObject(index, onlyOn))
    await create(object)
    await patch(`${pathOf(object)}/status`, { status: object["status"] })
  }

  async function addPod(index: number, ring: string): Promise<void> {
    const object = podObject(index, ring)
    await create(object)
    await patch(`${pathOf(object)}/status`, { status: object["status"] })
  }

  return {
    kubeconfig: server.kubeconfig,
    create,
    patch,

    /** Stores objects with their status, kind by kind. A Namespace must precede its objects. */
    async store(objects: readonly LabObject[]): Promise<void> {
      for (const [first, ...others] of Map.groupBy(objects, ({ kind }) => kind).values()) {
        if (first === undefined) continue
        await create(first)
        if (first.kind === "Node") await patch(pathOf(first), { spec: { taints: null } })
        if ("status" in first) await patch(`${pathOf(first)}/status`, { status: first["status"] })
        if (first.kind === "Service") await putObjects(etcdSocket, "ipaddresses", others.map(toIpAddress))
        const plural = pathOf(first).split("/").at(-2) ?? ""
        const group = first.apiVersion.startsWith("metallb.io/") ? "metallb.io/" : ""
        await storeCopies(etcdPrefixes[first.kind] ?? group + plural, [first, ...others])
      }
    },

    /** Counts the objects of one of MetalLB's resources. */
    async count(resource: string): Promise<number> {
      const path = `/apis/metallb.io/v1beta1/${resource}`
      const answer = await client.request({ verb: "list", path, query: { limit: 1 }, resource })
      if (!answer.ok) return 0
      const { items, metadata } = answer.value as { items: unknown[]; metadata: { remainingItemCount?: number } }
      return items.length + (metadata.remainingItemCount ?? 0)
    },

    /** Adds a Service that waits for an address from a controller. */
    async requestService(index: number): Promise<void> {
      await create(sliceObject(index))
      await create({ ...serviceObject(index), status: {} })
    },

    async hasAddress(service: number | LabObject): Promise<boolean> {
      const path = pathOf(typeof service === "number" ? serviceObject(service) : service)
      const answer = await client.request({ verb: "get", path, resource: "bench" })
      return answer.ok && JSON.stringify((answer.value as LabObject)["status"]).includes('"ingress"')
    },

    async deleteService(index: number): Promise<void> {
      for (const object of [serviceObject(index), sliceObject(index)])
        await request({ verb: "delete", path: pathOf(object) })
    },

    /** Moves the endpoints of a Service to one node. */
    moveEndpoints: (index: number, node: number) =>
      patch(pathOf(sliceObject(index)), { endpoints: sliceObject(index, node)["endpoints"] }),
    removeEndpoints: (index: number) => patch(pathOf(sliceObject(index)), { endpoints: [] }),

    async addNodes(from: number, to: number): Promise<void> {
      await create(nodeObject(from))
      // The server taints a new Node as not ready, and a starting speaker does not wait for the speakers of such Nodes.
      await patch(pathOf(nodeObject(from)), { spec: { taints: null } })
      await storeCopies("minions", range(from, to).map(nodeObject))
    },

    /** Speakers with the same `ring` label join each other. */
    addPod,
    async addPods(from: number, to: number, ring: string): Promise<void> {
      if (from < to) await addPod(from, ring)
      await storeCopies(
        "pods",
        range(from, to).map((index) => podObject(index, ring)),
      )
    },

    addService,
    async addServices(from: number, to: number): Promise<void> {
      await addService(from)
      await putObjects(etcdSocket, "ipaddresses", range(from + 1, to).map(ipAddressObject))
      await storeCopies(
        "endpointslices",
        range(from, to).map((index) => sliceObject(index)),
      )
      await storeCopies(
        "services/specs",
        range(from, to).map((index) => serviceObject(index)),
      )
    },

    /** Adds Services that have 20 ports, 120 source ranges and 100 Pods. */
    async addWideServices(count: number): Promise<void> {
      const loadBalancerSourceRanges = range(0, 120).map((i) => `10.1.${i}.0/24`)
      for (const index of range(0, count)) {
        const service = serviceObject(index)
        await create({ ...sliceObject(index), ports: widePorts, endpoints: listWideEndpoints(index) })
        await create({
          ...service,
          spec: { ...(service["spec"] as object), ports: widePorts, loadBalancerSourceRanges },
        })
        await patch(`${pathOf(service)}/status`, { status: service["status"] })
      }
    },
    /** Replaces one Pod of such a Service. */
    replacePod: (index: number, count: number) =>
      patch(pathOf(sliceObject(index)), { endpoints: listWideEndpoints(index, count) }),

    /** Adds Services of the type ClusterIP, each with `size` endpoints on different nodes. */
    async addClusterIps(from: number, to: number, size: number): Promise<void> {
      const slices = range(from, to).map((index) => sliceObject(index, undefined, size))
      const services = range(from, to).map(clusterIpObject)
      for (const object of [...slices.slice(0, 1), ...services.slice(0, 1)]) await create(object)
      await putObjects(etcdSocket, "ipaddresses", range(from + 1, to).map(ipAddressObject))
      await storeCopies("endpointslices", slices)
      await storeCopies("services/specs", services)
    },

    async stop(): Promise<void> {
      await client.close()
      await server.stop()
    },
  }
}

const nameOf = (index: number): string => `service-${index}`
const clusterIpOf = (index: number): string => `10.96.${32 + (index >> 7)}.${1 + (index & 127)}`

const serviceObject = (index: number, onlyOn?: number): LabObject => ({
  ...buildService(nameOf(index)),
  spec: {
    type: "LoadBalancer",
    selector: { app: nameOf(index) },
    ports: [{ name: "http", port: 80 }],
    clusterIP: clusterIpOf(index),
    clusterIPs: [clusterIpOf(index)],
    ipFamilies: ["IPv4"],
    ipFamilyPolicy: "SingleStack",
    allocateLoadBalancerNodePorts: false,
    externalTrafficPolicy: onlyOn === undefined ? "Cluster" : "Local",
  },
  status: { loadBalancer: { ingress: [{ ip: serviceAddress(index) }] } },
})

function clusterIpObject(index: number): LabObject {
  const service = serviceObject(index)
  const loadBalancerFields = { allocateLoadBalancerNodePorts: undefined, externalTrafficPolicy: undefined }
  return { ...service, spec: { ...(service["spec"] as object), ...loadBalancerFields, type: "ClusterIP" }, status: {} }
}

/** The API server's record of a cluster IP. It would repair each missing one. */
const toIpAddress = ({ metadata: { name, namespace }, spec }: LabObject) => ({
  apiVersion: "networking.k8s.io/v1",
  kind: "IPAddress",
  metadata: {
    name: asString(getObjectAt(spec)["clusterIP"]),
    creationTimestamp: new Date().toISOString(),
    labels: { "ipaddress.kubernetes.io/ip-family": "IPv4", "ipaddress.kubernetes.io/managed-by": "ipallocator.k8s.io" },
  },
  spec: { parentRef: { group: "", resource: "services", namespace, name } },
})

const ipAddressObject = (index: number) => toIpAddress(serviceObject(index))

const sliceObject = (index: number, onlyOn?: number, size = 3): LabObject => ({
  apiVersion: "discovery.k8s.io/v1",
  kind: "EndpointSlice",
  metadata: { name: nameOf(index), namespace: "default", labels: { "kubernetes.io/service-name": nameOf(index) } },
  addressType: "IPv4",
  ports: [{ name: "http", port: 80 }],
  endpoints: range(0, size).map((replica) => ({
    addresses: [`10.${200 + replica}.${index >> 7}.${1 + (index & 127)}`],
    nodeName: `node-${onlyOn ?? replica}`,
    conditions: { ready: true, serving: true, terminating: false },
    targetRef: { kind: "Pod", namespace: "default", name: `${nameOf(index)}-${replica}`, uid: crypto.randomUUID() },
  })),
})

const widePorts = range(0, 20).map((i) => ({ name: `port-${i}`, port: 8000 + i }))
const listWideEndpoints = (index: number, replaced = 0) =>
  range(0, 100)
    .map((replica) => (replica < replaced ? replica + 100 : replica))
    .map((replica) => ({
      addresses: [`10.200.${index}.${1 + replica}`],
      nodeName: `node-${replica % 3}`,
      conditions: { ready: true, serving: true, terminating: false },
      targetRef: {
        kind: "Pod",
        namespace: "default",
        name: `${nameOf(index)}-${replica}`,
        uid: `uid-${index}-${replica}`,
      },
    }))

const podObject = (index: number, ring: string): LabObject => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: `pod-${index}`, namespace: systemNamespace, labels: { ring } },
  spec: { nodeName: `node-${index}`, containers: [{ name: "main", image: "none", env }] },
  status: { phase: "Running", podIP: nodeAddress(index), podIPs: [{ ip: nodeAddress(index) }] },
})

/** Stands for the flags, probes and volumes of a speaker's Pod. */
const env = range(0, 40).map((i) => ({ name: `VARIABLE_${i}`, value: "x".repeat(50) }))

/** A kubelet lists its images, which are most of a Node's bytes. */
const images = Array.from({ length: 30 }, (_, i) => ({
  names: [
    `registry.example/team/image-${i}@sha256:${Buffer.from(crypto.getRandomValues(new Uint8Array(32))).toString("hex")}`,
    `registry.example/team/image-${i}:v1`,
  ],
  sizeBytes: 50_000_000 + i,
}))

const nodeObject = (index: number): LabObject => ({
  apiVersion: "v1",
  kind: "Node",
  metadata: {
    name: `node-${index}`,
    labels: {
      "kubernetes.io/hostname": `node-${index}`,
      "kubernetes.io/os": "linux",
      "topology.kubernetes.io/zone": `zone-${index % 3}`,
    },
  },
  status: {
    addresses: [{ type: "InternalIP", address: nodeAddress(index) }],
    conditions: [{ type: "Ready", status: "True" }],
    images,
  },
})
