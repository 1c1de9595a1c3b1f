import type {
  ServiceProblemsReport,
  KubernetesWatchAndWriteApi,
  ClusterWatchHandlers,
  ConfigurationStateReport,
  DesiredServiceConditions,
  DesiredServiceStatusObjects,
  DesiredBgpSessionStates,
  ReceivedServiceProblemsReport,
  ParsedUnresponsiveNodesReport,
  KubernetesNodeEvent,
  IpAddressPoolStatusCounters,
  KubernetesServiceEvent,
  ServiceStatusUpdateRequest,
  UnresponsiveNodesReport,
  KubernetesResourcesToWatch,
  ServiceStatusWriteResult,
} from "../../config/cluster-api.ts"
import type {
  MetallbConfigResources,
  ServiceEndpoints,
  ParsedNode,
  ParsedService,
  ServiceKey,
  SpeakerPodNameAndIp,
} from "../../config/objects.ts"
import { nothing } from "./configuration.ts"

/**
 * An in-memory `KubernetesWatchAndWriteApi`. It notifies watchers asynchronously, rejects stale resource versions, and can be
 * disconnected. A new watch starts with all existing objects.
 */
export class MemoryClusterApi implements KubernetesWatchAndWriteApi {
  readonly services = new Map<ServiceKey, ParsedService>()
  readonly endpoints = new Map<ServiceKey, ServiceEndpoints>()
  readonly nodes = new Map<string, ParsedNode>()
  configuration: MetallbConfigResources = nothing
  speakerPods: readonly SpeakerPodNameAndIp[] = []

  /** All attempted status writes, in order. */
  readonly writes: (ServiceStatusUpdateRequest & { readonly outcome: ServiceStatusWriteResult["kind"] })[] = []
  readonly events: KubernetesServiceEvent[] = []
  readonly nodeEvents: KubernetesNodeEvent[] = []
  /** The latest desired state of each object. */
  readonly poolStatuses = new Map<string, IpAddressPoolStatusCounters>()
  readonly configurationReports = new Map<string, ConfigurationStateReport>()
  readonly serviceStatuses = new Map<string, DesiredServiceStatusObjects>()
  /** Every desired set of Service statuses, oldest first. */
  readonly serviceStatusSets: DesiredServiceStatusObjects[] = []
  /** Every desired set of session states, oldest first. */
  readonly sessionStateSets: DesiredBgpSessionStates[] = []
  /** Every desired set of conditions, oldest first. Each is applied immediately. */
  readonly conditionSets: DesiredServiceConditions[] = []
  /** Every report of split brains, oldest first. */
  readonly serviceReports: ServiceProblemsReport[] = []
  readonly #latestServiceReports = new Map<string, ReceivedServiceProblemsReport>()
  /** Every report of silent nodes, oldest first. */
  readonly silentNodeReports: UnresponsiveNodesReport[] = []
  readonly #latestSilentNodes = new Map<string, ParsedUnresponsiveNodesReport>()
  /** The desired Pod readiness, by node. */
  readonly podReadiness = new Map<string, "not-ready" | "restored">()
  /** The time at which each node's kubelet renewed its Lease. */
  readonly kubeletLeases = new Map<string, string>()
  /** Can override the outcome of a write, or delay it. Returning undefined lets it proceed. */
  beforeWrite: (
    write: ServiceStatusUpdateRequest,
  ) => ServiceStatusWriteResult | undefined | Promise<ServiceStatusWriteResult | undefined> = () => undefined
  /** Can delay the response to a write, so that the watch event arrives first. */
  beforeAnswer: () => void | Promise<void> = () => {}
  /** Sees every change of a Service, as soon as it is made. */
  onService: (key: ServiceKey, service: ParsedService | undefined) => void = () => {}

  readonly #watchers = new Set<Watcher>()
  #resourceVersion = 1
  #connected = true

  /** Creates or updates a Service. An existing one keeps its `uid` and status unless they are set. */
  putService(service: ParsedService): void {
    const existing = this.services.get(service.key)
    const ingress = existing && service.ingress.length === 0 ? existing.ingress : service.ingress
    this.#store({ ...service, uid: existing?.uid ?? `${service.uid}-${this.#resourceVersion}`, ingress })
  }

  changeService(key: ServiceKey, change: Partial<ParsedService>): void {
    const existing = this.services.get(key)
    if (existing !== undefined) this.#store({ ...existing, ...change })
  }

  deleteService(key: ServiceKey): void {
    if (this.services.delete(key)) this.#changed(`service ${key}`, () => this.onService(key, undefined))
  }

  putEndpoints(endpoints: ServiceEndpoints): void {
    this.endpoints.set(endpoints.key, endpoints)
    this.#changed(`endpoints ${endpoints.key}`)
  }

  putNode(node: ParsedNode): void {
    this.nodes.set(node.name, node)
    this.#changed(`node ${node.name}`)
  }

  deleteNode(name: string): void {
    this.nodes.delete(name)
    this.#changed(`node ${name}`)
  }

  configure(change: Partial<MetallbConfigResources>): void {
    this.configuration = { ...this.configuration, ...change }
    this.#changed("configuration")
  }

  putSpeakerPods(pods: readonly SpeakerPodNameAndIp[]): void {
    this.speakerPods = pods
    this.#changed("speaker-pods")
  }

  /** Blocks all events and writes until `connect` is called. */
  disconnect(reason: string): void {
    this.#connected = false
    for (const { handlers } of this.#watchers) handlers.connection?.(false, reason)
  }

  connect(): void {
    this.#connected = true
    for (const watcher of this.#watchers) {
      watcher.handlers.connection?.(true, "connected")
      this.#deliverSoon(watcher)
    }
  }

  watch(wanted: KubernetesResourcesToWatch, handlers: ClusterWatchHandlers): { stop(): void } {
    const all = [
      ...[...this.nodes.keys()].map((name) => `node ${name}`),
      "configuration",
      "speaker-pods",
      "service-reports",
      "silent-nodes",
      ...[...this.services.keys()].map((key) => `service ${key}`),
      ...[...this.endpoints.keys()].map((key) => `endpoints ${key}`),
    ]
    const watcher: Watcher = { wanted, handlers, dirty: new Set(all), synced: false, scheduled: false }
    this.#watchers.add(watcher)
    this.#deliverSoon(watcher)
    return { stop: () => void this.#watchers.delete(watcher) }
  }

  async writeServiceStatus(write: ServiceStatusUpdateRequest): Promise<ServiceStatusWriteResult> {
    const early = await this.beforeWrite(write)
    const outcome = early ?? this.#write(write)
    this.writes.push({ ...write, outcome: outcome.kind })
    await this.beforeAnswer()
    return outcome
  }

  recordNodeEvent(event: KubernetesNodeEvent): void {
    this.nodeEvents.push(event)
  }

  recordEvent(event: KubernetesServiceEvent): void {
    this.events.push(event)
  }

  writePoolStatus(status: IpAddressPoolStatusCounters): void {
    this.poolStatuses.set(status.name, status)
  }

  /** By `controller`, `speaker-<node>`, or `frr-<node>`. */
  reportConfiguration(report: ConfigurationStateReport): void {
    const { component, nodeName, source = component } = report
    this.configurationReports.set(component === "speaker" ? `${source}-${nodeName}` : component, report)
  }

  /** By `<kind> <node>`. */
  setDesiredServiceStatuses({ removed, ...update }: DesiredServiceStatusObjects): void {
    const before = removed && this.serviceStatuses.get(`${update.kind} ${update.nodeName}`)?.services
    const desired = { ...update, services: new Map([...(before ?? []), ...update.services]) }
    for (const key of removed ?? []) desired.services.delete(key)
    this.serviceStatuses.set(`${desired.kind} ${desired.nodeName}`, desired)
    this.serviceStatusSets.push(desired)
  }

  setDesiredSessionStates(desired: DesiredBgpSessionStates): void {
    this.sessionStateSets.push(desired)
  }

  setDesiredServiceConditions({ type, services }: DesiredServiceConditions): void {
    this.conditionSets.push({ type, services })
    for (const [key, { uid, condition }] of services) {
      const service = this.services.get(key)
      if (service?.uid === uid) this.#store({ ...service, conditions: { ...service.conditions, [type]: condition } })
    }
  }

  reportServices(report: ServiceProblemsReport): void {
    const renewed = String(this.serviceReports.push(report))
    this.#latestServiceReports.set(report.nodeName, { ...report, renewed })
    this.#changed("service-reports")
  }

  reportSilentNodes(report: UnresponsiveNodesReport): void {
    const renewed = String(this.silentNodeReports.push(report))
    this.#latestSilentNodes.set(report.nodeName, { ...report, renewed })
    this.#changed("silent-nodes")
  }

  setDesiredPodReadiness(node: string, readiness: "not-ready" | "restored"): void {
    this.podReadiness.set(node, readiness)
  }

  checkConnection(): void {}

  readKubeletRenewTime = async (node: string): Promise<string | undefined> => this.kubeletLeases.get(node)

  clearDesiredState(): void {
    for (const desired of [this.poolStatuses, this.configurationReports, this.serviceStatuses]) desired.clear()
  }

  #write({
    key,
    uid,
    resourceVersion,
    ingress,
    annotations,
    conditions,
  }: ServiceStatusUpdateRequest): ServiceStatusWriteResult {
    if (!this.#connected) return { kind: "failed", message: "connect ECONNREFUSED" }
    const service = this.services.get(key)
    if (service === undefined || service.uid !== uid) return { kind: "gone" }
    if (service.resourceVersion !== resourceVersion) return { kind: "conflict" }
    const kept = merged(service.conditions ?? {}, conditions ?? {})
    const { conditions: _, ...rest } = service
    this.#store({
      ...rest,
      ingress: ingress.map((ip) => ({ ip })),
      annotations: merged(service.annotations, annotations),
      ...(Object.keys(kept).length > 0 && { conditions: kept }),
    })
    return { kind: "written", resourceVersion: String(this.#resourceVersion) }
  }

  #store(service: ParsedService): void {
    const stored = { ...service, resourceVersion: String(++this.#resourceVersion) }
    this.services.set(service.key, stored)
    this.#changed(`service ${service.key}`, () => this.onService(service.key, stored))
  }

  #changed(what: string, then: () => void = () => {}): void {
    then()
    for (const watcher of this.#watchers) {
      watcher.dirty.add(what)
      this.#deliverSoon(watcher)
    }
  }

  #deliverSoon(watcher: Watcher): void {
    if (watcher.scheduled) return
    watcher.scheduled = true
    queueMicrotask(() => {
      watcher.scheduled = false
      if (this.#connected) this.#deliver(watcher)
    })
  }

  #deliver(watcher: Watcher): void {
    for (const what of watcher.dirty) {
      if (!this.#watchers.has(watcher)) return
      watcher.dirty.delete(what)
      this.#notify(watcher, what)
    }
    if (watcher.synced || !this.#watchers.has(watcher)) return
    watcher.synced = true
    watcher.handlers.synced()
  }

  #configurationFor({ passwordSecrets }: KubernetesResourcesToWatch): MetallbConfigResources {
    const { passwordSecrets: secrets, ...others } = this.configuration
    const nodes = this.nodes.size > 0 ? [...this.nodes.values()] : others.nodes
    return { ...others, nodes, ...(passwordSecrets && { passwordSecrets: secrets ?? [] }) }
  }

  #notify({ wanted, handlers }: Watcher, what: string): void {
    const [kind, name = ""] = what.split(" ")
    if (kind === "service" && wanted.services) handlers.service?.(name, this.services.get(name))
    const endpoints = this.endpoints.get(name)
    if (kind === "endpoints" && wanted.endpoints && endpoints) handlers.endpoints?.(name, endpoints)
    if (kind === "node" && wanted.nodes) handlers.node?.(name, this.nodes.get(name))
    if (kind === "speaker-pods" && wanted.speakerPods) handlers.speakerPods?.(this.speakerPods)
    if (kind === "service-reports" && wanted.serviceReports)
      handlers.serviceReports?.([...this.#latestServiceReports.values()])
    if (kind === "silent-nodes" && wanted.silentNodes) handlers.silentNodes?.([...this.#latestSilentNodes.values()])
    if (wanted.configuration && (kind === "configuration" || kind === "node"))
      handlers.configuration?.(this.#configurationFor(wanted))
  }
}

/** Merges two records. An undefined value removes the key. */
function merged<T>(present: Readonly<Record<string, T>>, wanted: Readonly<Record<string, T | undefined>>) {
  const entries = Object.entries({ ...present, ...wanted })
  return Object.fromEntries(entries.filter((entry): entry is [string, T] => entry[1] !== undefined))
}

interface Watcher {
  readonly wanted: KubernetesResourcesToWatch
  readonly handlers: ClusterWatchHandlers
  readonly dirty: Set<string>
  synced: boolean
  scheduled: boolean
}
