// Any actor of a controller may crash, the roots too. The victims come from the live tree, so a new actor is tested without an entry here.
import test from "ava"
import { deadNodesActor } from "../../../actors/dead-nodes/dead-nodes.ts"
import { noLog } from "../../../common/log.ts"
import { ok } from "../../../common/result.ts"
import { parseAddressRecords } from "../../../config/address-records.ts"
import type { ServiceFinding } from "../../../config/cluster-api.ts"
import { reachableCondition } from "../../../decisions/service-conditions.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import type { Time } from "../../../kubernetes/client/connection/time.ts"
import { createReadinessWriter } from "../../../kubernetes/client/writers/pod-readiness.ts"
import type { Condition } from "../../../kubernetes/objects.ts"
import type { Environment } from "../../../supervision/environment.ts"
import { simulate } from "../../../supervision/simulator/environment.ts"
import { SimulatedDhcpServer } from "../../support/address-source/server.ts"
import { listRange } from "../../support/address-source/start.ts"
import { SourceCluster } from "../../support/address-source/world.ts"
import { ip, node } from "../../support/announcer/objects.ts"
import { poolNamed } from "../../support/configuration.ts"
import { compareCrashes, type Story } from "../../support/supervision/victims.ts"

/** Longer than a new detector of dead nodes waits for late reports. */
const settleSeconds = 15
const notReady = [{ key: "node.kubernetes.io/unreachable", value: "", effect: "NoSchedule" }]
const fromStatic = { annotations: { "metallb.io/address-pool": "static" } }
const staticPool = (range: string) => poolNamed("static", { addresses: [range], autoAssign: false })

/** One Pod, and the real writer of its readiness, whose state outlives the actors. */
function createPod({ clock, timers }: Environment) {
  const pod = { ready: { type: "Ready", status: "True" } as Condition }
  const conditions = () => [pod.ready, { type: "ContainersReady", status: "True" }]
  async function request({ verb, resource, body }: Parameters<ApiClient["request"]>[0]) {
    if (verb === "patch") pod.ready = (body as { status: { conditions: [Condition] } }).status.conditions[0]
    const object = { metadata: { name: "web", namespace: "ns" }, status: { conditions: conditions() } }
    return ok({ items: resource === "pods" ? [object] : [] })
  }
  const time: Time = { ...clock, after: (delayMs, run) => timers.after(delayMs, run), random: () => 0 }
  const writer = createReadinessWriter({ request } as unknown as ApiClient, () => new Map(), noLog, time)
  return Object.assign(pod, { writer })
}

/** A controller with retention, an AddressSource and fencing. The test plays the speakers' reports. */
async function begin(): Promise<Story> {
  const sim = simulate(1)
  const router = sim.environment("router", { addresses: ["192.0.2.1"] })
  Object.assign(new SimulatedDhcpServer(router, ip("192.0.2.1"), listRange(100, 50)), { leaseSeconds: 86_400 })
  const cluster = new SourceCluster(sim, { dhcp: {} })
  const { api, controller: system } = cluster
  const pod = createPod(router)
  api.setDesiredPodReadiness = (name, desired) => pod.writer.desire(name, desired)
  const nodes = ["alpha", "bravo", "charlie", "retired"]
  for (const name of nodes) api.putNode(node(name))
  const fencing = { shouldFence: true, limits: { afterMs: 0, atOnce: 1 }, probePorts: [], nodeName: undefined }
  system.spawn({ id: "dead-nodes", actor: deadNodesActor, config: { api, ...fencing, isLeader: () => true } })

  const reported = { silent: [] as string[], findings: [] as ServiceFinding[] }
  async function settle() {
    for (let second = 0; second < settleSeconds; second++) {
      const silentForMs = new Map(reported.silent.map((name) => [name, 500]))
      const answered = nodes.filter((name) => !silentForMs.has(name))
      for (const nodeName of ["alpha", "bravo"]) api.reportSilentNodes({ nodeName, silentForMs, answered, wallMs: 0 })
      api.reportServices({ nodeName: "alpha", findings: reported.findings })
      await sim.runFor(1_000)
    }
  }
  /** A new controller does not know what its predecessor has fenced, so only the kubelet is sure to restore the Pod. */
  function recover() {
    api.putNode(node("charlie"))
    reported.silent = []
    pod.ready = { type: "Ready", status: "True" }
  }
  const setStaticPool = (range: string) =>
    api.configure({ pools: [...api.configuration.pools.filter(({ name }) => name !== "static"), staticPool(range)] })
  setStaticPool("198.51.100.1-198.51.100.3")
  for (const name of ["web", "old", "mail"]) {
    cluster.add(name, fromStatic)
    await sim.runFor(1_000)
  }
  await settle()

  const steps: Story["steps"] = {
    async "a Service goes, one is unreachable, and a node dies"(crash) {
      await crash()
      api.deleteService("ns/old")
      cluster.add("leased")
      const uid = api.services.get("ns/web")?.uid ?? ""
      reported.findings = [{ service: "ns/web", uid, reason: "NoSession", message: "the session is down" }]
      reported.silent = ["charlie"]
      await settle()
    },
    async "the pool grows, and the node answers again"(crash) {
      await crash()
      setStaticPool("198.51.100.1-198.51.100.4")
      cluster.add("new", fromStatic)
      recover()
      await settle()
    },
    async "the Service returns, and the node dies beside a deleted one"(crash) {
      await crash()
      cluster.add("old", fromStatic)
      api.deleteNode("retired")
      reported.findings = []
      reported.silent = ["charlie", "retired"]
      await settle()
    },
    async "the pool is full, and Kubernetes gives the node up"(crash) {
      api.putNode(node("charlie", { taints: notReady }))
      await sim.runFor(100)
      await crash()
      cluster.add("waiting", fromStatic)
      await settle()
    },
    async "an address becomes free, and the node returns"(crash) {
      await crash()
      api.deleteService("ns/mail")
      recover()
      await settle()
    },
    async "the node dies again"(crash) {
      await crash()
      reported.silent = ["charlie"]
      await settle()
    },
  }

  async function observe() {
    const { records } = parseAddressRecords(cluster.retention.stored?.data["assignments"] ?? "")
    return {
      addresses: cluster.addresses(),
      conditions: Object.fromEntries(api.services.values().map(({ name, conditions }) => [name, conditions])),
      pools: Object.fromEntries(api.poolStatuses),
      leases: cluster.status.leases?.map(({ address }) => address),
      records: [...records].map(([key, { addresses, releasedAtMs }]) => [key, addresses, releasedAtMs !== undefined]),
      configurationState: api.configurationReports.get("controller")?.condition,
      podReady: pod.ready.status,
    }
  }
  return { system, steps, observe }
}

test("a crash of any actor of a controller changes nothing that operators and tenants see", async (t) => {
  t.timeout(300_000)
  const reachable = (status: string) => ({ web: { [reachableCondition.type]: { status } } })
  t.like(Object.values(await compareCrashes(t, begin)), [
    { podReady: "False", conditions: reachable("False") },
    { podReady: "True", addresses: { new: "198.51.100.4" } },
    { podReady: "False", addresses: { old: "198.51.100.2" }, conditions: reachable("True") },
    { podReady: "False", addresses: { waiting: "" } },
    { podReady: "True", addresses: { waiting: "198.51.100.3" } },
    { podReady: "False" },
  ])
})
