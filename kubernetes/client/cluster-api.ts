import type {
  KubernetesWatchAndWriteApi,
  ClusterWatchHandlers,
  KubernetesResourcesToWatch,
} from "../../config/cluster-api.ts"
import type { FrrBackendApi } from "../../config/frr-host.ts"
import type { ApiServerClient } from "./cluster.ts"
import { createServiceProblemsReportWriter, parseServiceProblemsReport } from "./service-reports.ts"
import {
  serviceProblemsReportCollection,
  type ApiResourceCollection,
  endpointSliceCollection,
  namespaceCollection,
  nodeCollection,
  podCollection,
  secretCollection,
  serviceCollection,
  unresponsiveNodesReportCollection,
} from "./collections.ts"
import { createConfigurationStateWriter } from "./configuration-state.ts"
import { getObjectCacheKey } from "./object-cache.ts"
import { type KubernetesEventCountsByOutcome, createEventRecorder } from "./events.ts"
import { parseKubernetesNamespace, parseKubernetesNode, getSpeakerPodNameAndIp } from "./parse/cluster.ts"
import {
  getMetallbConfigApiCollections,
  collectMetallbConfigResources,
  createCustomResourceParser,
  type ConfigurationInformers,
} from "./parse/configuration.ts"
import { parseEndpointSlice } from "./parse/endpoints.ts"
import { createPasswordSecretParser } from "./parse/secret.ts"
import { parseKubernetesService } from "./parse/service.ts"
import { watchBgpExtrasConfigMap } from "./extras.ts"
import { createFrrK8sBackend } from "./frr-k8s.ts"
import { type Informer, type InformerOptions, startInformer } from "./informer.ts"
import { type JsonObject, getObjectAt, asString } from "./json.ts"
import type { ApiClientLogger } from "./log.ts"
import { createPodOwnerReferenceGetter } from "./own-pod.ts"
import { type ServiceSelectorAndReadinessFields, createDeadNodePodReadinessUpdater } from "./pod-readiness.ts"
import { createPoolStatusWriter } from "./pool-status.ts"
import type { ReconcilerMetrics } from "./reconciler.ts"
import { createServiceConditionWriter } from "./service-conditions.ts"
import { createAnnouncementStatusWriter } from "./service-statuses.ts"
import { createBgpSessionStateWriter } from "./session-states.ts"
import { parseUnresponsiveNodesReport, createUnresponsiveNodesReportWriter } from "./silent-node-reports.ts"
import { createLoadBalancerStatusWriter } from "./status-write.ts"
import { systemClock, type ApiClientClock } from "./time.ts"
import {
  createEndpointsChangeFeed,
  createInformerObjectChangeFeed,
  type ClusterChangeFeed,
  createDebouncedChangeFeed,
} from "./topics.ts"
import { subscribeToChangeFeeds } from "./watch.ts"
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

interface CachedService extends ServiceSelectorAndReadinessFields {
  /** The complete Service object, kept for status updates. If undefined, the Service is fetched before an update. */
  readonly object: JsonObject | undefined
}

/**
 * Creates the `KubernetesWatchAndWriteApi` through which Troupe watches and writes Kubernetes objects. Each collection has a single watch, which
 * runs from its first use until `stop`. A component that restarts and subscribes again gets the cached objects.
 */
export function createInstrumentedKubernetesClient(
  cluster: ApiServerClient,
  options: InstrumentedKubernetesClientOptions,
): InstrumentedKubernetesClient {
  const { namespace, podName, readExtras, isSpeaker = false, log, time = systemClock } = options
  const informers: { stop(): Promise<void> }[] = []
  const events = createEventRecorder(cluster, time)
  const getCachedService = (key: string) => started.service?.values.get(key)?.object
  const getCachedServices = () => started.service?.values ?? new Map<string, CachedService>()
  const writer = createLoadBalancerStatusWriter(cluster, time, getCachedService)
  const started: { service?: Informer<CachedService> } = {}
  const topics = new Map<string, ClusterChangeFeed>()
  const getOwnPod = createPodOwnerReferenceGetter(cluster, namespace, podName, log)
  const context: KubernetesObjectWriterDependencies = {
    cluster,
    namespace,
    getOwnPod,
    startInformer: addInformer,
    log,
    time,
  }
  const poolStatuses = createPoolStatusWriter(cluster, namespace, log, time)
  const states = createConfigurationStateWriter(context)
  const statuses = {
    layer2: createAnnouncementStatusWriter("layer2", context),
    bgp: createAnnouncementStatusWriter("bgp", context),
  }
  const sessions = createBgpSessionStateWriter(context)
  const findings = createServiceProblemsReportWriter(context)
  const silentNodes = createUnresponsiveNodesReportWriter(context)
  const conditions = createServiceConditionWriter(writer, log, time)
  const readiness = createDeadNodePodReadinessUpdater(cluster, getCachedServices, log, time)
  const reports = [findings, silentNodes]
  const writers = [poolStatuses, states, statuses.layer2, statuses.bgp, sessions, ...reports, conditions, readiness]

  function addInformer<T>(collection: ApiResourceCollection, keep: InformerOptions<T>["keep"]): Informer<T> {
    const added = startInformer({ cluster, collection, keep, log, time })
    informers.push(added)
    return added
  }

  const startServiceTopic = () => {
    const serviceInformer = addInformer<CachedService>(serviceCollection, (object, previous) => {
      const isLoadBalancer = getObjectAt(object, "spec")["type"] === "LoadBalancer"
      // A speaker adds only LoadBalancer Services to its cache. It keeps a cached Service whose type changes later, so that the
      // change is not mistaken for a deletion.
      if (isSpeaker && !isLoadBalancer && previous === undefined) return undefined
      const service = parseKubernetesService(object)
      const isWritten =
        !isSpeaker &&
        (isLoadBalancer || "conditions" in getObjectAt(object, "status") || previous?.object !== undefined)
      const publishNotReadyAddresses = getObjectAt(object, "spec")["publishNotReadyAddresses"] === true
      return { object: isWritten ? object : undefined, service, publishNotReadyAddresses }
    })
    started.service = serviceInformer
    serviceInformer.listen({ changed: (key, service) => writer.observe(key, service?.object) })
    return createInformerObjectChangeFeed(
      serviceInformer,
      (key, service) => (on) => on.service?.(key, service?.service),
    )
  }

  const startEndpointsTopic = () =>
    createEndpointsChangeFeed(
      addInformer(endpointSliceCollection, (object) => {
        const service = parseEndpointSlice(object)
        if (service === undefined)
          log.error(`EndpointSlice ${getObjectCacheKey(object)} has no label kubernetes.io/service-name and is ignored`)
        return service
      }),
      isSpeaker ? started.service : undefined,
    )

  const getNodeInformer = once(() => addInformer(nodeCollection, parseKubernetesNode))

  const getResourceInformers = once(() => {
    const collections = Object.entries(getMetallbConfigApiCollections(namespace))
    const informers = collections.map(([name, collection]) => {
      const keep = createCustomResourceParser(collection, log)
      // Pass each IPAddressPool to the status writer, which corrects a status that another client has changed.
      const observeAndKeep: typeof keep = (object, previous) => {
        if (name === "pools") poolStatuses.observe(object)
        return keep(object, previous)
      }
      return [name, addInformer(collection, observeAndKeep)]
    })
    return Object.fromEntries(informers) as ConfigurationInformers
  })
  const getNamespaceInformer = once(() => addInformer(namespaceCollection, parseKubernetesNamespace))
  const getSecretInformer = once(() => {
    // Start the `bgpextras` ConfigMap watch together with the BGP password Secret watch, because only speakers need either.
    watchBgpExtrasConfigMap(context, readExtras)
    return addInformer(secretCollection(namespace), createPasswordSecretParser())
  })

  const startConfigurationTopic = (hasSecrets: boolean) => {
    const resources = getResourceInformers()
    const secrets = hasSecrets ? getSecretInformer() : undefined
    const others = [getNodeInformer(), getNamespaceInformer(), ...(secrets ? [secrets] : [])]
    return createDebouncedChangeFeed(
      [...Object.values(resources), ...others],
      () => {
        const service = collectMetallbConfigResources(resources, getNodeInformer(), getNamespaceInformer(), secrets)
        return (on) => on.configuration?.(service)
      },
      time,
    )
  }

  /** Watches a collection, and calls `deliver` with all of its objects after each change. */
  const startListTopic = <T>(
    collection: ApiResourceCollection,
    keep: InformerOptions<T>["keep"],
    deliver: (on: ClusterWatchHandlers, all: readonly T[]) => void,
  ) => {
    const objects = addInformer(collection, keep)
    return createDebouncedChangeFeed(
      [objects],
      () => {
        const all = [...objects.values.values()]
        return (on) => deliver(on, all)
      },
      time,
    )
  }
  const startPodTopic = (labelSelector: string) =>
    startListTopic(podCollection(namespace, labelSelector), getSpeakerPodNameAndIp, (on, all) => on.speakerPods?.(all))
  const startServiceReportTopic = () =>
    startListTopic(serviceProblemsReportCollection(namespace), parseServiceProblemsReport, (on, all) =>
      on.serviceReports?.(all),
    )
  const startSilentNodeTopic = () =>
    startListTopic(unresponsiveNodesReportCollection(namespace), parseUnresponsiveNodesReport, (on, all) =>
      on.silentNodes?.(all),
    )

  async function readKubeletRenewTime(node: string): Promise<string | undefined> {
    const path = `/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/${node}`
    const response = await cluster.request({ verb: "get", path, resource: "leases", timeoutMs: 2_000 })
    return response.ok ? asString(getObjectAt(response.value, "spec")["renewTime"]) : undefined
  }

  function getTopic(name: string, start: () => ClusterChangeFeed): ClusterChangeFeed {
    const found = topics.get(name) ?? start()
    topics.set(name, found)
    return found
  }

  function selectTopics(selection: KubernetesResourcesToWatch): readonly ClusterChangeFeed[] {
    const { services, endpoints, nodes, configuration, passwordSecrets = false } = selection
    const { serviceReports, silentNodes, speakerPods } = selection
    const configured = passwordSecrets ? "configuration with secrets" : "configuration"
    return [
      ...(services ? [getTopic("services", startServiceTopic)] : []),
      ...(endpoints ? [getTopic("endpoints", startEndpointsTopic)] : []),
      ...(nodes
        ? [
            getTopic("nodes", () =>
              createInformerObjectChangeFeed(getNodeInformer(), (name, node) => (on) => on.node?.(name, node)),
            ),
          ]
        : []),
      ...(configuration ? [getTopic(configured, () => startConfigurationTopic(passwordSecrets))] : []),
      ...(serviceReports ? [getTopic("service reports", startServiceReportTopic)] : []),
      ...(silentNodes ? [getTopic("silent nodes", startSilentNodeTopic)] : []),
      ...(speakerPods
        ? [getTopic(`pods ${speakerPods.labelSelector}`, () => startPodTopic(speakerPods.labelSelector))]
        : []),
    ]
  }

  return {
    watch: (selection, on) => subscribeToChangeFeeds(selectTopics(selection), on, cluster.server, log),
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
    relistServices: async () => started.service?.relist(),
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
      informers.push(host.reconciler)
      return host
    },
    async stop() {
      const stopping = [events, ...writers.map(({ reconciler }) => reconciler), ...informers]
      await Promise.all(stopping.map((component) => component.stop()))
    },
  }
}

function once<T>(make: () => T): () => T {
  let created: { readonly value: T } | undefined
  return () => (created ??= { value: make() }).value
}
