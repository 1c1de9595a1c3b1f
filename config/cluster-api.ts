import type {
  ConfigurationFacts,
  EndpointFacts,
  NodeFacts,
  ServiceCondition,
  ServiceFacts,
  ServiceKey,
  SpeakerPodFacts,
} from "./facts.ts"

/**
 * The actors' interface to Kubernetes. Watches are level-triggered: a callback gives the current state, may be late or
 * repeated, and is called for every difference after a reconnect.
 */
export interface ClusterApi {
  /** Calls the handlers until stopped. `synced` is called once, after the initial list. */
  watch(selection: WatchSelection, on: ClusterHandlers): { stop(): void }
  /** Writes status and annotations in one request, conditional on `resourceVersion`. */
  writeServiceStatus(write: ServiceStatusWrite): Promise<WriteOutcome>
  /** Records an Event on a Service. Repeated Events are aggregated. Never fails, but counts dropped Events. */
  recordEvent(event: ServiceEvent): void
  /** Records an Event on a Node, like `recordEvent`. */
  recordNodeEvent(event: NodeEvent): void
  /**
   * Sets a pool's desired status. It is reconciled, with retries, until it is replaced or `clearDesiredState` is
   * called.
   */
  writePoolStatus(status: PoolStatus): void
  reportConfiguration(report: ConfigurationReport): void
  /** Sets the desired status objects of a node, and deletes the others. Nothing changes before the first call. */
  setDesiredServiceStatuses(desired: DesiredServiceStatuses): void
  /** Sets all desired BGPSessionStates of a node, and deletes the others. */
  setDesiredSessionStates(desired: DesiredSessionStates): void
  /** Sets the desired conditions. An unlisted Service keeps its condition. Only the controller calls it. */
  setDesiredServiceConditions(desired: DesiredServiceConditions): void
  /** Publishes all findings of a speaker for the controller. A report expires after `reportTtlMs`. */
  reportServices(report: ServiceReport): void
  /** Publishes the nodes that do not respond to a speaker, for the controller. */
  reportSilentNodes(report: SilentNodeReport): void
  /**
   * Sets the desired readiness of a node's Pods. `not-ready` removes them from all Services, and `restored` reverts
   * that. Only the controller calls it.
   */
  setDesiredPodReadiness(node: string, desired: "not-ready" | "restored"): void
  /** Returns the renew time of a node's Lease, or undefined if it cannot be read. */
  readKubeletRenewTime(node: string): Promise<string | undefined>
  /** Checks the API connection now, and replaces it if it is unresponsive. A silent node may have run the API server. */
  checkConnection(): void
  /** Drops all desired state and cancels pending requests. Called when leadership is lost. */
  clearDesiredState(): void
}

/** Selects the resources to watch. */
export interface WatchSelection {
  readonly services?: boolean
  readonly endpoints?: boolean
  /** Watches the custom resources in Troupe's namespace, and all Nodes and Namespaces. */
  readonly configuration?: boolean
  /** Includes the peers' password Secrets in `configuration`. */
  readonly passwordSecrets?: boolean
  readonly nodes?: boolean
  /** Watches the speakers' ServiceReports. */
  readonly serviceReports?: boolean
  /** Watches the speakers' SilentNodeReports. */
  readonly silentNodes?: boolean
  /** Watches the speaker Pods in the installation's namespace. */
  readonly speakerPods?: { readonly labelSelector: string }
}

/** Callbacks of a watch. An undefined object was deleted. */
export interface ClusterHandlers {
  service?(key: ServiceKey, service: ServiceFacts | undefined): void
  endpoints?(key: ServiceKey, endpoints: EndpointFacts): void
  node?(name: string, node: NodeFacts | undefined): void
  /** Receives the complete configuration. */
  configuration?(facts: ConfigurationFacts): void
  /** Receives the ServiceReports of all speakers. */
  serviceReports?(reports: readonly ReceivedServiceReport[]): void
  /** Receives the SilentNodeReports of all speakers. */
  silentNodes?(reports: readonly ReceivedSilentNodeReport[]): void
  /** Receives all speaker Pods. */
  speakerPods?(pods: readonly SpeakerPodFacts[]): void
  synced(): void
  /** Called when the API connection is lost or restored. The last known state stays active meanwhile. */
  connection?(isConnected: boolean, reason: string): void
}

/** A conditional update of a Service's status and annotations. */
export interface ServiceStatusWrite {
  readonly key: ServiceKey
  readonly uid: string
  readonly resourceVersion: string
  /** The addresses for `status.loadBalancer.ingress`, in order; empty clears it. */
  readonly ingress: readonly string[]
  /** Annotations to set (text) or remove (undefined). */
  readonly annotations: Readonly<Record<string, string | undefined>>
  /** Entries of `status.conditions` to set, or to remove (undefined), by type. Other types stay. */
  readonly conditions?: Readonly<Record<string, ServiceCondition | undefined>>
}

/** The result of `writeServiceStatus`. */
export type WriteOutcome =
  | { readonly kind: "written"; readonly resourceVersion: string }
  /** The Service has changed since `resourceVersion`. */
  | { readonly kind: "conflict" }
  | { readonly kind: "gone" }
  | { readonly kind: "failed"; readonly message: string; readonly retryAfterMs?: number }

/** A Kubernetes Event about a Service. */
export interface ServiceEvent {
  readonly key: ServiceKey
  readonly uid: string
  readonly type: "Normal" | "Warning"
  readonly reason: string
  readonly message: string
  /** Source component: `metallb-controller` or `metallb-speaker`. */
  readonly component: string
  /**
   * The Node that gets the summary of a burst. Events after the first hundred are combined into one Event of this Node.
   */
  readonly summaryNode?: string
}

/** A Kubernetes Event about a Node. */
export interface NodeEvent extends Pick<ServiceEvent, "type" | "reason" | "message" | "component"> {
  readonly node: string
}

/** The status counters of an IPAddressPool. Each fits in an int64. */
export interface PoolStatus {
  readonly name: string
  readonly assignedIPv4: bigint
  readonly assignedIPv6: bigint
  readonly availableIPv4: bigint
  readonly availableIPv6: bigint
}

/** A component's condition for its ConfigurationState. */
export interface ConfigurationReport {
  readonly component: "controller" | "speaker"
  /** The speaker's node. Absent for the controller. */
  readonly nodeName?: string
  readonly condition: ConfigurationCondition
  /** What the condition is about: `frr` for FRR's reload, or absent for the validity of the resources. */
  readonly source?: "frr"
}

/** The condition in a ConfigurationState: whether the component has applied the configuration. */
export type ConfigurationCondition =
  /** The configuration was applied. `message` holds the warnings, if any. */
  | { readonly status: "True"; readonly reason: "Reconciled"; readonly message: string }
  /** The configuration was not applied. For `ConfigurationError`, `message` begins with `configuration error: `. */
  | { readonly status: "False"; readonly reason: "ConfigurationError" | "UnknownError"; readonly message: string }

/** The announcements of a node, with one ServiceL2Status or ServiceBGPStatus per Service. */
export interface DesiredServiceStatuses {
  readonly kind: "layer2" | "bgp"
  readonly nodeName: string
  /** By Service, its layer 2 interfaces (empty means all) or its BGP peer names (empty means not announced). */
  readonly services: ReadonlyMap<ServiceKey, readonly string[]>
  /**
   * The Services that are no longer announced. If it is present, `services` lists only new and changed Services. If it
   * is absent, `services` lists all, as the first call must.
   */
  readonly removed?: readonly ServiceKey[]
}

/** The desired condition of one type, by Service. Other types are not changed. */
export interface DesiredServiceConditions {
  readonly type: string
  readonly services: ReadonlyMap<ServiceKey, { readonly uid: string; readonly condition: ServiceCondition }>
}

/** The problems that one speaker has detected for Services. */
export interface ServiceReport {
  readonly nodeName: string
  readonly findings: readonly ServiceFinding[]
}

/** A problem that a speaker has detected for one Service. */
export interface ServiceFinding {
  readonly service: ServiceKey
  readonly uid: string
  readonly reason: FindingReason
  readonly message: string
  /** Number of nodes that must report the same finding before the controller accepts it. Default 1. */
  readonly nodes?: number
}

/**
 * Reasons of findings.
 * - `GossipSplit`, `BothAnnounce`: a second node announces the address, as seen on the wire or by the witness.
 * - `NoReply`: the announcing node does not reply.
 * - `RequestsLost`, `RepliesLost`, `NotAnswering`: that node's own diagnosis.
 * - `NoSession`: the Service relies on BGP, and no session of this node carries its routes.
 */
export const findingReasons = [
  "GossipSplit",
  "BothAnnounce",
  "NoReply",
  "RequestsLost",
  "RepliesLost",
  "NotAnswering",
  "NoSession",
] as const
/** One of `findingReasons`. */
export type FindingReason = (typeof findingReasons)[number]

/** A ServiceReport as the controller receives it. */
export interface ReceivedServiceReport extends ServiceReport {
  /** The report's `renewTime`, which changes with each report. */
  readonly renewed: string
}

/** The result of one speaker's probes of other nodes. */
export interface SilentNodeReport {
  readonly nodeName: string
  /** Time since the last response, by unresponsive node. */
  readonly silentForMs: ReadonlyMap<string, number>
  /** The nodes that responded in the same period. */
  readonly answered: readonly string[]
  /** The time of the measurement, in Unix milliseconds. A delayed write adds the delay to `silentForMs`. */
  readonly wallMs: number
}

/** A SilentNodeReport as the controller receives it. */
export interface ReceivedSilentNodeReport extends Omit<SilentNodeReport, "wallMs"> {
  /** The report's `renewTime`, which changes with each report. */
  readonly renewed: string
}

/** Maximum number of nodes in a SilentNodeReport. */
export const maxSilentNodes = 32

/** Maximum number of findings in a ServiceReport. */
export const maxServiceFindings = 500

/** Lifetime of a received report. A restarted speaker reports again within this time. */
export const reportTtlMs = 45_000

/** The desired BGPSessionStates of a node, one per BGPPeer. */
export interface DesiredSessionStates {
  readonly nodeName: string
  /** The state of each session, by the name of its BGPPeer. */
  readonly sessions: ReadonlyMap<string, SessionState>
}

/** The status of a BGPSessionState. */
export interface SessionState {
  /** The peer's address, or the interface name for an unnumbered peer. */
  readonly peer: string
  readonly vrf?: string
  readonly bgpStatus: "Idle" | "Connect" | "Active" | "OpenSent" | "OpenConfirm" | "Established"
  readonly bfdStatus: "up" | "down" | "init" | "adminDown" | "N/A"
  /** When the session was established, in Unix milliseconds. Absent unless it is established now. */
  readonly establishedSinceMs?: number
  readonly lastError?: string
}
