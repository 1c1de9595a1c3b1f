import { controllerActor } from "../../../actors/controller.ts"
import type { AllocatorMessage, AllocatorMetrics, LatestAllocation } from "../../../actors/allocator/messages.ts"
import { createObjectSet, type ObjectSet } from "../../../command/admin/manifests/objects.ts"
import { createClusterApi } from "../../../kubernetes/client/cluster-api.ts"
import { type JsonObject, getObjectAt, asString } from "../../../common/json.ts"
import { type EmbeddedApi, startEmbeddedApi } from "../../../lab/api-server/index.ts"
import { convertersByCrdName } from "../../../kubernetes/resources/convert.ts"
import { crds } from "../../../kubernetes/resources/definitions.ts"
import { graceMs } from "../../../decisions/allocation/claim.ts"
import type { Environment } from "../../../supervision/environment.ts"
import { createRealEnvironment } from "../../../supervision/real-environment.ts"
import type { ActorRef } from "../../../supervision/reference.ts"
import { createActorRef, startActorSystem } from "../../../supervision/system.ts"
import { recordingLog } from "../supervision/harness.ts"
import { connectTo, accelerated } from "../kubernetes/client/fake-api.ts"
import { until } from "../until.ts"

export const installNamespace = "metallb-system"

/** The embedded API server as a dual-stack cluster, optionally with a real controller. */
export interface PlannedCluster {
  readonly server: EmbeddedApi
  /** Returns the objects in the API server. */
  readonly objects: () => ObjectSet
  /** Applies an object as `kubectl apply` does. Errors come from the server. */
  readonly apply: (object: JsonObject) => Promise<string | undefined>
  readonly startController: () => void
  /** Waits until the controller has processed all changes. */
  readonly settled: () => Promise<void>
  /** Addresses by Service. */
  readonly addresses: () => Readonly<Record<string, string>>
  readonly close: () => Promise<void>
}

const kinds = [
  ["v1", "Service"],
  ["v1", "Node"],
  ["v1", "Namespace"],
  ["v1", "Pod"],
  ["discovery.k8s.io/v1", "EndpointSlice"],
  ...["IPAddressPool", "L2Advertisement", "BGPAdvertisement", "Community", "BFDProfile"].map((kind) => [
    "metallb.io/v1beta1",
    kind,
  ]),
  ["metallb.io/v1beta2", "BGPPeer"],
] as const

const lastApplied = "kubectl.kubernetes.io/last-applied-configuration"

/** A plan shows the end of a Service's grace, so the wall clock skips it. No other timer of the controller has about that length. */
function createHastyEnvironment(): Environment {
  const real = createRealEnvironment()
  let skippedMs = 0
  const after: Environment["timers"]["after"] = (delayMs, run) => {
    if (delayMs > graceMs || delayMs < graceMs * 0.75) return real.timers.after(delayMs, run)
    return real.timers.after(0, () => {
      skippedMs += delayMs
      run()
    })
  }
  return { ...real, clock: { ...real.clock, wallMs: () => real.clock.wallMs() + skippedMs }, timers: { after } }
}

export async function plannedCluster(): Promise<PlannedCluster> {
  const server = await startEmbeddedApi({
    listen: [{}],
    definitions: crds,
    conversions: convertersByCrdName,
    serviceCidrs: ["10.96.0.0/16", "fd00:96::/108"],
  })
  for (const name of [installNamespace, "x", "y"])
    server.objects.put({ apiVersion: "v1", kind: "Namespace", metadata: { name } })
  const podCIDRs = ["10.244.0.0/24", "fd00:244::/64"]
  server.objects.put({ apiVersion: "v1", kind: "Node", metadata: { name: "n1" }, spec: { podCIDRs } })
  const time = accelerated(20)
  const cluster = await connectTo(server, { time })
  const log = recordingLog()
  const api = createClusterApi(cluster, { namespace: installNamespace, log, time })
  const system = startActorSystem({ name: "controller", environment: createHastyEnvironment(), log })
  const allocator = createActorRef<AllocatorMessage>("/controller/allocator")
  const query = async <R>(make: (replyTo: ActorRef<R>) => AllocatorMessage): Promise<R> => {
    // The allocator may not have started yet.
    for (const deadline = performance.now() + 60_000; performance.now() < deadline;) {
      const reply = await system.ask<AllocatorMessage, R>(allocator, make, 10_000)
      if (reply.ok) return reply.value
      await new Promise((resolve) => setImmediate(resolve))
    }
    throw new Error("the allocator does not answer")
  }
  const services = () => server.objects.list("v1", "Service")
  let round = 0

  /** Once the controller has this marker pool, it has seen all earlier configuration changes. */
  async function configurationSeen(): Promise<void> {
    const name = `zz-${round++}`
    if (round > 1) server.objects.delete("metallb.io/v1beta1", "IPAddressPool", `zz-${round - 2}`, installNamespace)
    server.objects.put({
      apiVersion: "metallb.io/v1beta1",
      kind: "IPAddressPool",
      metadata: { name, namespace: installNamespace },
      spec: { addresses: [`198.51.100.${round}/32`], autoAssign: false },
    })
    await until(async () => {
      const { pools } = await query<AllocatorMetrics>((replyTo) => ({ kind: "metrics", replyTo }))
      return pools.some(({ pool }) => pool === name)
    }, "the controller comes to rest")
  }

  /** Checks that all Services are reconciled at their current version and that the controller is idle. */
  async function resting(): Promise<string | undefined> {
    const { reconciles, isReady } = await query<AllocatorMetrics>((replyTo) => ({ kind: "metrics", replyTo }))
    if (!isReady) return undefined
    for (const { metadata, spec, status } of services()) {
      const key = `${metadata.namespace}/${metadata.name}`
      const known = await query<LatestAllocation | undefined>((replyTo) => ({ kind: "explain", key, replyTo }))
      // A former LoadBalancer is dropped once its status is cleared.
      if (known === undefined && getObjectAt(spec)["type"] !== "LoadBalancer" && ingressOf(status) === "") continue
      if (known?.verdict === undefined || known.service.resourceVersion !== metadata.resourceVersion) return undefined
      if (known.verdict.decision.ingress.join(" ") !== ingressOf(status)) return undefined
    }
    return `${reconciles} ${server.revision()}`
  }

  return {
    server,
    objects: () =>
      createObjectSet(
        kinds.flatMap(([apiVersion = "", kind = ""]) => server.objects.list(apiVersion, kind)),
        installNamespace,
      ),

    async apply(object) {
      const describeAll = {
        ...object,
        metadata: {
          ...getObjectAt(object, "metadata"),
          annotations: { ...getObjectAt(object, "metadata", "annotations"), [lastApplied]: JSON.stringify(object) },
        },
      }

      const { namespace, name } = getObjectAt(object, "metadata")
      const kind = asString(object["kind"])
      const group = asString(object["apiVersion"])
      const root = group.includes("/") ? `/apis/${group}` : `/api/${group}`
      const resource = `${kind.toLowerCase()}s`.replace(/ys$/, "ies")
      const path = `${root}${namespace === undefined ? "" : `/namespaces/${asString(namespace)}`}/${resource}/${asString(name)}`
      const query = { fieldManager: "test", force: true }
      const contentType = "application/apply-patch+yaml"
      const answer = await cluster.request({ verb: "patch", path, resource, query, body: describeAll, contentType })
      return answer.ok ? undefined : answer.error.message
    },

    startController: () =>
      void system.spawn({ id: "controller", actor: controllerActor, config: { api, namespace: installNamespace } }),

    async settled() {
      await configurationSeen()
      let before: string | undefined
      let same = 0
      await until(async () => {
        const now = await resting()
        same = now !== undefined && now === before ? same + 1 : 0
        before = now
        return same >= 4
      }, "the controller comes to rest")
    },

    addresses: () =>
      Object.fromEntries(
        services().map(({ metadata, status }) => [`${metadata.namespace}/${metadata.name}`, ingressOf(status)]),
      ),

    async close() {
      await system.stop()
      await api.stop()
      await cluster.close()
      await server.close()
    },
  }
}

function ingressOf(status: unknown): string {
  const ingress = getObjectAt(status, "loadBalancer")["ingress"]
  return (Array.isArray(ingress) ? ingress : []).map((entry) => asString(getObjectAt(entry)["ip"])).join(" ")
}
