import { isDeepStrictEqual } from "node:util"
import type {
  ServiceReport,
  ClusterApi,
  ClusterHandlers,
  ConfigurationReport,
  DesiredServiceConditions,
  DesiredServiceStatuses,
  DesiredSessionStates,
  ReceivedServiceReport,
  ParsedSilentNodeReport,
  NodeEvent,
  PoolStatus,
  ServiceEvent,
  ServiceStatusWrite,
  SilentNodeReport,
  WatchSelection,
  WriteOutcome,
} from "../../config/cluster-api.ts"
import type {
  ConfigResources,
  OtherHosts,
  ServiceEndpoints,
  ParsedNode,
  ParsedService,
  ServiceKey,
  ParsedSpeakerPod,
} from "../../config/objects.ts"
import { nothing } from "./configuration.ts"

/**
 * An in-memory `ClusterApi`. It notifies watchers asynchronously, rejects stale resource versions, and can be
 * disconnected. A new watch starts with all existing objects.
 */
export class MemoryClusterApi implements ClusterApi {
  readonly services = new Map<ServiceKey, ParsedService>()
  readonly endpoints = new Map<ServiceKey, ServiceEndpoints>()
  readonly nodes = new Map<string, ParsedNode>()
  configuration: ConfigResources = nothing
  speakerPods: readonly ParsedSpeakerPod[] = []

  /** All attempted status writes, in order. */
  readonly writes: (ServiceStatusWrite & { readonly outcome: WriteOutcome["kind"] })[] = []
  readonly events: ServiceEvent[] = []
  readonly nodeEvents: NodeEvent[] = []
  /** The latest desired state of each object. */
  readonly poolStatuses = new Map<string, PoolStatus>()
  readonly configurationReports = new Map<string, ConfigurationReport>()
  readonly otherHosts = new Map<string, OtherHosts>()
  readonly serviceStatuses = new Map<string, DesiredServiceStatuses>()
  /** Every desired set of Service statuses, oldest first. */
  readonly serviceStatusSets: DesiredServiceStatuses[] = []
  /** Every desired set of session states, oldest first. */
  readonly sessionStateSets: DesiredSessionStates[] = []
  /** Every desired set of conditions, oldest first. Each is applied immediately. */
  readonly conditionSets: DesiredServiceConditions[] = []
  /** Every report of split brains, oldest first. */
  readonly serviceReports: ServiceReport[] = []
  readonly #latestServiceReports = new Map<string, ReceivedServiceReport>()
  /** Every report of silent nodes, oldest first. */
  readonly silentNodeReports: SilentNodeReport[] = []
  readonly #latestSilentNodes = new Map<string, ParsedSilentNodeReport>()
  /** The desired Pod readiness, by node. */
  readonly podReadiness = new Map<string, "not-ready" | "restored">()
  /** The time at which each node's kubelet renewed its Lease. */
  readonly kubeletLeases = new Map<string, string>()
  /** Can override the outcome of a write, or delay it. Returning undefined lets it proceed. */
  beforeWrite: (write: ServiceStatusWrite) => WriteOutcome | undefined | Promise<WriteOutcome | undefined> = () =>
    undefined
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

  configure(change: Partial<ConfigResources>): void {
    this.configuration = { ...this.configuration, ...change }
    this.#changed("configuration")
  }

  putSpeakerPods(pods: readonly ParsedSpeakerPod[]): void {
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

  watch(wanted: WatchSelection, handlers: ClusterHandlers): { stop(): void } {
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

  async writeServiceStatus(write: ServiceStatusWrite): Promise<WriteOutcome> {
    const early = await this.beforeWrite(write)
    const outcome = early ?? this.#write(write)
    this.writes.push({ ...write, outcome: outcome.kind })
    await this.beforeAnswer()
    return outcome
  }

  recordNodeEvent(event: NodeEvent): void {
    this.nodeEvents.push(event)
  }

  recordEvent(event: ServiceEvent): void {
    this.events.push(event)
  }

  writePoolStatus(status: PoolStatus): void {
    this.poolStatuses.set(status.name, status)
  }

  forgetPoolStatus(name: string): void {
    this.poolStatuses.delete(name)
  }

  /** By `controller`, `speaker-<node>`, or `frr-<node>`. */
  reportConfiguration(report: ConfigurationReport): void {
    const { component, nodeName, source = component } = report
    this.configurationReports.set(component === "speaker" ? `${source}-${nodeName}` : component, report)
  }

  reportOtherHosts(hosts: OtherHosts, nodeName = "controller"): void {
    this.otherHosts.set(nodeName, hosts)
  }

  /** By `<kind> <node>`. */
  setServiceStatuses({ removed, ...update }: DesiredServiceStatuses): void {
    const before = removed && this.serviceStatuses.get(`${update.kind} ${update.nodeName}`)?.services
    const desired = { ...update, services: new Map([...(before ?? []), ...update.services]) }
    for (const key of removed ?? []) desired.services.delete(key)
    this.serviceStatuses.set(`${desired.kind} ${desired.nodeName}`, desired)
    this.serviceStatusSets.push(desired)
  }

  setDesiredSessionStates(desired: DesiredSessionStates): void {
    this.sessionStateSets.push(desired)
  }

  setServiceConditions({ type, services }: DesiredServiceConditions): void {
    this.conditionSets.push({ type, services })
    for (const [key, { uid, condition }] of services) {
      const service = this.services.get(key)
      if (service?.uid === uid) this.#store({ ...service, conditions: { ...service.conditions, [type]: condition } })
    }
  }

  reportServices(report: ServiceReport): void {
    const renewed = String(this.serviceReports.push(report))
    this.#latestServiceReports.set(report.nodeName, { ...report, renewed })
    this.#changed("service-reports")
  }

  reportSilentNodes(report: SilentNodeReport): void {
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

  #write({ key, uid, resourceVersion, ingress, annotations, conditions }: ServiceStatusWrite): WriteOutcome {
    if (!this.#connected) return { kind: "failed", message: "connect ECONNREFUSED" }
    const service = this.services.get(key)
    if (service === undefined || service.uid !== uid) return { kind: "gone" }
    if (service.resourceVersion !== resourceVersion) return { kind: "conflict" }
    const kept = merged(service.conditions ?? {}, conditions ?? {})
    const { conditions: _, hasStrayFields: __, ...rest } = service
    const next = {
      ...rest,
      ingress: ingress.map((ip) => ({ ip })),
      annotations: merged(service.annotations, annotations),
      ...(Object.keys(kept).length > 0 && { conditions: kept }),
    }
    if (isDeepStrictEqual(next, service)) return { kind: "written", resourceVersion }
    this.#store(next)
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

  #configurationFor({ passwordSecrets }: WatchSelection): ConfigResources {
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
  readonly wanted: WatchSelection
  readonly handlers: ClusterHandlers
  readonly dirty: Set<string>
  synced: boolean
  scheduled: boolean
}
