import type { KubernetesWatchAndWriteApi } from "../../config/cluster-api.ts"
import type { FrrBackendApi } from "../../config/frr-host.ts"
import type { ApiServerClient } from "./cluster.ts"
import { SharedClusterWatches } from "./shared-watches.ts"
import { createServiceProblemsReportWriter } from "./service-reports.ts"
import { createConfigurationStateWriter } from "./configuration-state.ts"
import { type KubernetesEventCountsByOutcome, createEventRecorder } from "./events.ts"
import { createFrrK8sBackend } from "./frr-k8s.ts"
import { getObjectAt, asString } from "./json.ts"
import type { ApiClientLogger } from "./log.ts"
import { createPodOwnerReferenceGetter } from "./own-pod.ts"
import { createDeadNodePodReadinessUpdater } from "./pod-readiness.ts"
import { createPoolStatusWriter } from "./pool-status.ts"
import type { KubernetesObjectReconciler, ReconcilerMetrics } from "./reconciler.ts"
import { createServiceConditionWriter } from "./service-conditions.ts"
import { ServiceAnnouncementStatusWriter } from "./service-statuses.ts"
import { createBgpSessionStateWriter } from "./session-states.ts"
import { createUnresponsiveNodesReportWriter } from "./silent-node-reports.ts"
import { createLoadBalancerStatusWriter } from "./status-write.ts"
import { systemClock, type ApiClientClock } from "./time.ts"
import type { KubernetesObjectWriterDependencies } from "./writer.ts"

export interface InstrumentedKubernetesClientOptions {
  /** The namespace in which Troupe is installed. */
  readonly namespace: string
  /** The name of the Pod in which this process runs. It is used in the owner references of objects that this process writes. */
  readonly podName?: string
  /** Receives the text of the ConfigMap `bgpextras`, or an empty string. If absent, the ConfigMap is ignored. */
  readonly readExtras?: (text: string) => void
  /** True for a speaker, which never updates Services and caches only LoadBalancer Services and their endpoints. */
  readonly isSpeaker?: boolean
  readonly log: ApiClientLogger
  readonly time?: ApiClientClock
}

export interface InstrumentedKubernetesClient extends KubernetesWatchAndWriteApi {
  eventCounts(): KubernetesEventCountsByOutcome
  /** Relists all Services. The cache can be stale if a watch connection has died unnoticed. */
  relistServices(): Promise<void>
  /** Ensures that the controller's ConfigurationState object exists, without setting a condition in it. */
  keepConfigurationState(): void
  /** Returns the counters of each reconciler, keyed by the Kubernetes resource that the reconciler writes. */
  writeCounts(): Readonly<Record<WrittenResource, ReconcilerMetrics>>
  /** Creates the BGP backend that configures frr-k8s for one node. Call it at most once. */
  frrK8s(target: { readonly namespace: string; readonly nodeName: string }): FrrBackendApi
  /** Stops all watches, and resolves when they are closed. */
  stop(): Promise<void>
}

type WrittenResource =
  | "ipaddresspools"
  | "configurationstates"
  | "servicel2statuses"
  | "servicebgpstatuses"
  | "bgpsessionstates"
  | "servicereports"
  | "silentnodereports"
  | "pods/status"
  | "services/status"

/** Creates the client through which Troupe watches and writes Kubernetes objects. */
export function createInstrumentedKubernetesClient(
  cluster: ApiServerClient,
  options: InstrumentedKubernetesClientOptions,
): InstrumentedKubernetesClient {
  const { namespace, podName, readExtras, isSpeaker = false, log, time = systemClock } = options
  // Each collection has a single watch, which runs from its first use until the client stops.
  // A component that restarts and subscribes again gets the cached objects.
  const watches: SharedClusterWatches = new SharedClusterWatches({
    cluster,
    namespace,
    isSpeaker,
    readExtras,
    onServiceChange: (key, object) => writer.observe(key, object),
    onPool: (pool) => poolStatuses.observe(pool),
    log,
    time,
  })
  const events = createEventRecorder(cluster, time)
  const writer = createLoadBalancerStatusWriter(cluster, time, (key) => watches.services.get(key)?.object)
  const getOwnPod = createPodOwnerReferenceGetter(cluster, namespace, podName, log)
  const context: KubernetesObjectWriterDependencies = {
    cluster,
    namespace,
    getOwnPod,
    startInformer: (collection, keep) => watches.startInformer(collection, keep),
    log,
    time,
  }
  const poolStatuses = createPoolStatusWriter(cluster, namespace, log, time)
  const states = createConfigurationStateWriter(context)
  const statuses = {
    layer2: new ServiceAnnouncementStatusWriter("layer2", context),
    bgp: new ServiceAnnouncementStatusWriter("bgp", context),
  }
  const sessions = createBgpSessionStateWriter(context)
  const findings = createServiceProblemsReportWriter(context)
  const silentNodes = createUnresponsiveNodesReportWriter(context)
  const conditions = createServiceConditionWriter(writer, log, time)
  const readiness = createDeadNodePodReadinessUpdater(cluster, () => watches.services, log, time)
  const reports = [findings, silentNodes]
  const writers = [poolStatuses, states, statuses.layer2, statuses.bgp, sessions, ...reports, conditions, readiness]
  const frrK8sReconcilers: KubernetesObjectReconciler[] = []

  async function readKubeletRenewTime(node: string): Promise<string | undefined> {
    const path = `/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/${node}`
    const response = await cluster.request({ verb: "get", path, resource: "leases", timeoutMs: 2_000 })
    return response.ok ? asString(getObjectAt(response.value, "spec")["renewTime"]) : undefined
  }

  return {
    watch: (selection, on) => watches.subscribe(selection, on),
    writeServiceStatus: (write) => writer.write(write),
    recordEvent: (event) => events.record(event),
    recordNodeEvent: (event) => events.recordOnNode(event),
    writePoolStatus: (status) => poolStatuses.write(status),
    reportConfiguration: (report) => states.report(report),
    setDesiredServiceStatuses: (desired) => statuses[desired.kind].desire(desired),
    setDesiredSessionStates: (desired) => sessions.desire(desired),
    setDesiredServiceConditions: (desired) => conditions.desire(desired),
    reportServices: (report) => findings.report(report),
    reportSilentNodes: (report) => silentNodes.report(report),
    setDesiredPodReadiness: (node, desired) => readiness.desire(node, desired),
    readKubeletRenewTime,
    checkConnection: () => cluster.checkConnection(),
    clearDesiredState() {
      for (const writer of writers) writer.forget()
    },
    eventCounts: () => events.counts(),
    relistServices: () => watches.relistServices(),
    keepConfigurationState: () => states.keepWithoutReport(),
    writeCounts: () => ({
      ipaddresspools: poolStatuses.reconciler.counts(),
      configurationstates: states.reconciler.counts(),
      servicel2statuses: statuses.layer2.reconciler.counts(),
      servicebgpstatuses: statuses.bgp.reconciler.counts(),
      bgpsessionstates: sessions.reconciler.counts(),
      servicereports: findings.reconciler.counts(),
      silentnodereports: silentNodes.reconciler.counts(),
      "pods/status": readiness.reconciler.counts(),
      "services/status": conditions.reconciler.counts(),
    }),
    frrK8s(target) {
      const host = createFrrK8sBackend(target.nodeName, { ...context, namespace: target.namespace })
      frrK8sReconcilers.push(host.reconciler)
      return host
    },
    async stop() {
      const stopping = [events, ...writers.map(({ reconciler }) => reconciler), ...frrK8sReconcilers, watches]
      await Promise.all(stopping.map((component) => component.stop()))
    },
  }
}
