import type { Log } from "../../common/log.ts"
import type { ClusterApi } from "../../config/cluster-api.ts"
import type { FrrHost } from "../../config/frr-host.ts"
import type { ApiClient } from "./connection/api-client.ts"
import { SharedClusterWatches } from "./watch/shared-watches.ts"
import { createReportWriter } from "./writers/service-reports.ts"
import { createConfigStateWriter } from "./writers/configuration-state.ts"
import { type EventCounts, createEventRecorder } from "./writers/events.ts"
import { createFrrK8sBackend } from "./writers/frr-k8s.ts"
import { createPodOwnerLookup } from "./writers/own-pod.ts"
import { createReadinessWriter } from "./writers/pod-readiness.ts"
import { createPoolStatusWriter } from "./writers/pool-status.ts"
import type { Reconciler, ReconcilerCounts } from "./writers/reconciler.ts"
import { createConditionWriter } from "./writers/service-conditions.ts"
import { ServiceStatusWriter } from "./writers/service-statuses.ts"
import { createSessionStateWriter } from "./writers/session-states.ts"
import { createSilentNodeWriter } from "./writers/silent-node-reports.ts"
import { createStatusWriter } from "./writers/status-write.ts"
import { systemTime, type Time } from "./connection/time.ts"
import type { WriterContext } from "./writers/writer.ts"
import { leaseCollection } from "./connection/collections.ts"
import { requestObject } from "./connection/requests.ts"
import type { Ip } from "../../protocols/ip.ts"

export interface ClusterApiOptions {
  /** The namespace in which Troupe is installed. */
  readonly namespace: string
  /** The name of the Pod in which this process runs. It is used in the owner references of objects that this process writes. */
  readonly podName?: string
  /** Receives the text of the ConfigMap `bgpextras`, or an empty string. If absent, the ConfigMap is ignored. */
  readonly readExtras?: (text: string) => void
  /** True for a speaker, which never updates Services and caches only LoadBalancer Services and their endpoints. */
  readonly isSpeaker?: boolean
  /** A speaker's own Node, whose annotations BGPPeers can read. */
  readonly nodeName?: string
  readonly ownApiAddress?: Ip | undefined
  readonly log: Log
  readonly time?: Time
}

export interface KubernetesClusterApi extends ClusterApi {
  eventCounts(): EventCounts
  /** Ensures that the controller's ConfigurationState object exists, without setting a condition in it. */
  keepConfigurationState(): void
  /** Adds the reason why `initialAddresses` has created no pool to the controller's ConfigurationState, or clears it. */
  reportValuesError(error: string | undefined): void
  /** Returns the counters of each reconciler, keyed by the Kubernetes resource that the reconciler writes. */
  writeCounts(): Readonly<Record<WrittenResource, ReconcilerCounts>>
  /** Creates the BGP backend that configures frr-k8s for one node. Call it at most once. */
  frrK8s(target: { readonly namespace: string; readonly nodeName: string }): FrrHost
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
export function createClusterApi(cluster: ApiClient, options: ClusterApiOptions): KubernetesClusterApi {
  const { namespace, podName, readExtras, isSpeaker = false, log, time = systemTime } = options
  // Each collection has a single watch, which runs from its first use until the client stops.
  // A component that restarts and subscribes again gets the cached objects.
  const watches: SharedClusterWatches = new SharedClusterWatches({
    cluster,
    namespace,
    isSpeaker,
    nodeName: options.nodeName,
    ownApiAddress: options.ownApiAddress,
    readExtras,
    onServiceChange: (key, object) => writer.observe(key, object),
    onPool: (pool) => poolStatuses.observe(pool),
    log,
    time,
  })

  const events = createEventRecorder(cluster, time)
  const writer = createStatusWriter(cluster, time, (key) => watches.services.get(key)?.object)
  const getOwnPod = createPodOwnerLookup(cluster, namespace, podName, log)
  const context: WriterContext = {
    cluster,
    namespace,
    getOwnPod,
    startInformer: (collection, keep) => watches.startInformer(collection, keep),
    log,
    time,
  }

  const poolStatuses = createPoolStatusWriter(cluster, namespace, log, time)
  const states = createConfigStateWriter(context)
  const statuses = {
    layer2: new ServiceStatusWriter("layer2", context),
    bgp: new ServiceStatusWriter("bgp", context),
  }
  const sessions = createSessionStateWriter(context)
  const findings = createReportWriter(context)
  const silentNodes = createSilentNodeWriter(context)
  const conditions = createConditionWriter(writer, log, time)
  const readiness = createReadinessWriter(cluster, () => watches.services, log, time)

  const reports = [findings, silentNodes]
  const writers = [poolStatuses, states, statuses.layer2, statuses.bgp, sessions, ...reports, conditions, readiness]
  const frrK8sReconcilers: Reconciler[] = []

  async function readKubeletRenewTime(node: string): Promise<string | undefined> {
    const leases = leaseCollection("kube-node-lease")
    const response = await requestObject(cluster, leases, { verb: "get", name: node, timeoutMs: 2_000 })
    return response.ok ? (response.value.spec?.renewTime ?? "") : undefined
  }

  return {
    watch: (selection, on) => watches.subscribe(selection, on),
    writeServiceStatus: (write) => writer.write(write),
    recordEvent: (event) => events.record(event),
    recordNodeEvent: (event) => events.recordOnNode(event),
    writePoolStatus: (status) => poolStatuses.write(status),
    forgetPoolStatus: (name) => poolStatuses.remove(name),
    reportConfiguration: (report) => states.report(report),
    reportOtherHosts: (hosts, nodeName) => states.reportOtherHosts(hosts, nodeName),
    setServiceStatuses: (desired) => statuses[desired.kind].desire(desired),
    setDesiredSessionStates: (desired) => sessions.desire(desired),
    setServiceConditions: (desired) => conditions.desire(desired),
    reportServices: (report) => findings.report(report),
    reportSilentNodes: (report) => silentNodes.report(report),
    setDesiredPodReadiness: (node, desired) => readiness.desire(node, desired),
    readKubeletRenewTime,
    checkConnection: () => cluster.checkConnection(),
    clearDesiredState() {
      for (const writer of writers) writer.forget()
    },

    eventCounts: () => events.counts(),
    keepConfigurationState: () => states.keepWithoutReport(),
    reportValuesError: (error) => states.reportValuesError(error),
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
