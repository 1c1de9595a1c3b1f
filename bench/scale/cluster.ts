// A kube-apiserver without kubelets, and the objects that the benchmark fills it with.
import { execFileSync } from "node:child_process"
import { programs, startKubeApiServer } from "../../dev-cluster/programs/api-server.ts"
import type { ApiRequest } from "../../kubernetes/client/cluster.ts"
import { loadCluster } from "../../kubernetes/client/load.ts"
import { definitions } from "../../kubernetes/resources/definitions.ts"
import { collectionPath, type KubeObject } from "../../lab/kube.ts"
import { layer2Pool, namespace, service, systemNamespace } from "../../lab/objects.ts"
import { until } from "../../lab/wait.ts"

/** The first Service address, which is in the API server's certificate. The bridge has it. */
export const apiAddress = "10.96.0.1"
export const nodeAddress = (index: number): string => `10.96.${1 + (index >> 7)}.${1 + (index & 127)}`
/** From the range for benchmarks (RFC 2544). */
export const serviceAddress = (index: number): string => `198.18.${index >> 7}.${1 + (index & 127)}`

/** Runs commands of iproute2, in a named network namespace if there is one. */
export function ip(commands: readonly string[], netns?: string): void {
  execFileSync("ip", [...(netns === undefined ? [] : ["-n", netns]), "-batch", "-"], { input: commands.join("\n") })
}

/** Calls `create` for each index from `from` up to `to`, sixteen at a time. */
export async function fill(from: number, to: number, create: (index: number) => Promise<unknown>): Promise<void> {
  let next = from
  const worker = async () => {
    while (next < to) await create(next++)
  }
  await Promise.all(Array.from({ length: 16 }, worker))
}

export type BenchCluster = Awaited<ReturnType<typeof startBenchCluster>>

/** Starts etcd and kube-apiserver with the CRDs and one layer 2 pool. */
export async function startBenchCluster() {
  const found = await programs()
  if (typeof found === "string") throw new Error(found)
  const server = await startKubeApiServer(found)
  const loaded = await loadCluster({ kubeconfig: server.kubeconfig })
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
    await until(details.path, 60_000, attempt, 500).catch(() => Promise.reject(new Error(`${details.path}: ${problem}`)))
  }
  const post = (path: string, body: unknown) => request({ verb: "create", path, body })
  const create = (object: KubeObject) => post(collectionPath({ ...object, namespace: object.metadata.namespace }), object)
  const patch = (path: string, body: unknown) => request({ verb: "patch", path, body, contentType: "application/merge-patch+json" })

  for (const definition of definitions) {
    await post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", { ...definition, spec: { ...definition.spec, conversion: { strategy: "None" } } })
  }
  await create(namespace(systemNamespace))
  await post(`/api/v1/namespaces/${systemNamespace}/serviceaccounts`, { metadata: { name: "default" } })
  for (const object of layer2Pool("bench", ["198.18.0.0/16"])) await create(object)

  return {
    kubeconfig: server.kubeconfig,
    patch,
    addNode: (index: number) => create(nodeObject(index)),
    /** Speakers with the same `ring` label join each other. */
    async addPod(index: number, ring: string): Promise<void> {
      const metadata = { name: `pod-${index}`, namespace: systemNamespace, labels: { ring } }
      await create({ apiVersion: "v1", kind: "Pod", metadata, spec: { nodeName: `node-${index}`, containers: [{ name: "main", image: "none" }] } })
      await patch(`/api/v1/namespaces/${systemNamespace}/pods/${metadata.name}/status`, { status: { phase: "Running", podIP: nodeAddress(index) } })
    },
    /** Adds a Service with three endpoints. With `onlyOn`, only the node of that index can announce it. */
    async addService(index: number, type: "LoadBalancer" | "ClusterIP", onlyOn?: number): Promise<void> {
      const name = `service-${index}`
      const balanced = { allocateLoadBalancerNodePorts: false, externalTrafficPolicy: onlyOn === undefined ? "Cluster" : "Local" }
      await create(sliceObject(name, index, onlyOn))
      await create({ ...service(name), spec: { type, selector: { app: name }, ports: [{ name: "http", port: 80 }], ...(type === "LoadBalancer" && balanced) } })
      if (type === "ClusterIP") return
      await patch(`/api/v1/namespaces/default/services/${name}/status`, { status: { loadBalancer: { ingress: [{ ip: serviceAddress(index) }] } } })
    },
    async stop(): Promise<void> {
      await client.close()
      await server.stop()
    },
  }
}

const sliceObject = (name: string, index: number, onlyOn: number | undefined): KubeObject => ({
  apiVersion: "discovery.k8s.io/v1",
  kind: "EndpointSlice",
  metadata: { name, namespace: "default", labels: { "kubernetes.io/service-name": name } },
  addressType: "IPv4",
  ports: [{ name: "http", port: 80 }],
  endpoints: [0, 1, 2].map((replica) => ({
    addresses: [`10.${200 + replica}.${index >> 7}.${1 + (index & 127)}`],
    nodeName: `node-${onlyOn ?? replica}`,
    conditions: { ready: true, serving: true, terminating: false },
    targetRef: { kind: "Pod", namespace: "default", name: `${name}-${replica}`, uid: crypto.randomUUID() },
  })),
})

/** A kubelet lists its images, which are most of a Node's bytes. */
const images = Array.from({ length: 30 }, (_, i) => ({
  names: [`registry.example/team/image-${i}@sha256:${Buffer.from(crypto.getRandomValues(new Uint8Array(32))).toString("hex")}`, `registry.example/team/image-${i}:v1`],
  sizeBytes: 50_000_000 + i,
}))

const nodeObject = (index: number): KubeObject => ({
  apiVersion: "v1",
  kind: "Node",
  metadata: {
    name: `node-${index}`,
    labels: { "kubernetes.io/hostname": `node-${index}`, "kubernetes.io/os": "linux", "topology.kubernetes.io/zone": `zone-${index % 3}` },
  },
  status: { addresses: [{ type: "InternalIP", address: nodeAddress(index) }], conditions: [{ type: "Ready", status: "True" }], images },
})
