import type { BlockedFamily, SessionFailure } from "../protocols/bgp/failure.ts"
import type {
  ConfigResources,
  OtherHosts,
  ServiceEndpoints,
  ParsedNode,
  ServiceCondition,
  ParsedService,
  ServiceKey,
  ParsedSpeakerPod,
} from "./objects.ts"
import type { ResolvedFields } from "./snapshot.ts"

/**
 * The actors' interface to Kubernetes. Watches are level-triggered: a callback gives the current state, may be late or
 * repeated, and is called for every difference after a reconnect.
 */
export interface ClusterApi {
  /** Watches the selected resources, and calls the handlers on each change. `synced` is called once, after the initial list. */
  watch(selection: WatchSelection, handlers: ClusterHandlers): { stop(): void }
  /** Writes status and annotations in one request, conditional on `resourceVersion`. */
  writeServiceStatus(write: ServiceStatusWrite): Promise<WriteOutcome>
  /** Records an Event on a Service. Repeated Events are aggregated. Never fails, but counts dropped Events. */
  recordEvent(event: ServiceEvent): void
  /** Records an Event on a Node, like `recordEvent`. */
  recordNodeEvent(event: NodeEvent): void
  /**
   * Sets the desired status of an IPAddressPool. Failed writes are retried until a newer status replaces it or
   * `clearDesiredState` is called.
   */
  writePoolStatus(status: PoolStatus): void
  /** Call it when a pool is gone. A later one of its name would get its status, and so seem to be in effect. */
  forgetPoolStatus(name: string): void
  reportConfiguration(report: ConfigurationReport): void
  /** Lists addresses of other hosts in the ConfigurationState of a node's speaker or, without a node, of the controller. */
  reportOtherHosts(hosts: OtherHosts, nodeName?: string): void
  /**
   * Sets a node's desired ServiceL2Status or ServiceBGPStatus objects, and deletes its other objects of that kind. No objects are
   * written or deleted before the first call.
   */
  setServiceStatuses(desired: DesiredServiceStatuses): void
  /** Sets the desired BGPSessionStates of a node. Any other BGPSessionState of that node is deleted. */
  setDesiredSessionStates(desired: DesiredSessionStates): void
  /** Sets the desired status condition of one type on the listed Services. Other Services are unchanged. Controller only. */
  setServiceConditions(desired: DesiredServiceConditions): void
  /** Reports to the controller the Service problems that a speaker has detected. A report expires after `reportTtlMs`. */
  reportServices(report: ServiceReport): void
  /** Reports to the controller which nodes do not respond to this speaker. */
  reportSilentNodes(report: SilentNodeReport): void
  /**
   * Marks a node's Pods as not ready, so that Services stop sending traffic to them, or restores their readiness.
   * Controller only.
   */
  setDesiredPodReadiness(node: string, desired: "not-ready" | "restored"): void
  /** Returns the renew time of a node's Lease, or undefined if it cannot be read. */
  readKubeletRenewTime(node: string): Promise<string | undefined>
  /**
   * Checks the connection to the API server now, and reconnects if there is no response. Call it when a node may have failed,
   * because the API server may have been running on that node.
   */
  checkConnection(): void
  /** Drops all desired state and cancels pending requests. Called when leadership is lost. */
  clearDesiredState(): void
}

/** Selects the resources to watch. */
export interface WatchSelection {
  /**
   * If true, the cached Services, pools and Namespaces are listed again first. A new leader must see all that its predecessor
   * saw and wrote, and a watch can lag unnoticed.
   */
  readonly fresh?: boolean
  readonly services?: boolean
  readonly endpoints?: boolean
  /** If true, watches all Nodes, all Namespaces, and the custom resources in Troupe's namespace. */
  readonly configuration?: boolean
  /** If true, the watch of the configuration also covers the password Secrets of BGPPeers. */
  readonly passwordSecrets?: boolean
  readonly nodes?: boolean
  /** If true, watches the ServiceReports, in which speakers list the problems that they detect for Services. */
  readonly serviceReports?: boolean
  /** If true, watches the SilentNodeReports, in which speakers list the nodes that do not answer their probes. */
  readonly silentNodes?: boolean
  /** If set, watches the speaker Pods: the Pods in the installation's namespace that match `labelSelector`. */
  readonly speakerPods?: { readonly labelSelector: string }
}

/** The callbacks of a Kubernetes watch. A callback receives undefined if the object was deleted. */
export interface ClusterHandlers {
  service?(key: ServiceKey, service: ParsedService | undefined): void
  endpoints?(key: ServiceKey, endpoints: ServiceEndpoints): void
  node?(name: string, node: ParsedNode | undefined): void
  /** Called with all configuration resources, such as IPAddressPools and BGPPeers, and all Nodes and Namespaces. */
  configuration?(resources: ConfigResources): void
  /** Receives the ServiceReports of all speakers. */
  serviceReports?(reports: readonly ReceivedServiceReport[]): void
  /** Receives every speaker's report of the nodes that do not answer its probes. */
  silentNodes?(reports: readonly ParsedSilentNodeReport[]): void
  /** Called with the complete list of speaker Pods. */
  speakerPods?(pods: readonly ParsedSpeakerPod[]): void
  synced(): void
  /** Called when the Services or Nodes have gone back in time, as after a restore of etcd. The differences follow. */
  restored?(): void
  /** Called when the API connection is lost or restored. The last known state stays active meanwhile. */
  connection?(isConnected: boolean, reason: string): void
}

/** An update of a Service's status and annotations. It is applied only if the Service still has this `resourceVersion`. */
export interface ServiceStatusWrite {
  readonly key: ServiceKey
  readonly uid: string
  readonly resourceVersion: string
  /** The addresses for `status.loadBalancer.ingress`, in order; empty clears it. */
  readonly ingress: readonly string[]
  /** Annotations to set (text) or remove (undefined). */
  readonly annotations: Readonly<Record<string, string | undefined>>
  /** Changes to `status.conditions`, by condition type. The value undefined removes a condition. Unlisted types are unchanged. */
  readonly conditions?: Readonly<Record<string, ServiceCondition | undefined>>
}

/** The result of writing a Service's status with `writeServiceStatus`. */
export type WriteOutcome =
  | { readonly kind: "written"; readonly resourceVersion: string }
  /** The Service has changed since `resourceVersion`. */
  | { readonly kind: "conflict" }
  | { readonly kind: "gone" }
  | {
      readonly kind: "failed"
      readonly message: string
      readonly retryAfterMs?: number
      /** The API server is unreachable or overloaded, and has not judged the Service. */
      readonly isOutage?: true
      /** The API server has judged the write, and `message` has its words. */
      readonly isRefusal?: true
    }

/** The reason of the Event that quotes the API server's refusal to write a Service's status. */
export const writeRefusedReason = "StatusWriteRefused"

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
   * The speaker's Node.
   * If over 100 Services get a similar Event at once, one summary Event on this Node replaces the excess.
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

/** The status condition that the controller or a speaker reports in its ConfigurationState resource. */
export interface ConfigurationReport {
  readonly component: "controller" | "speaker"
  /** The speaker's node. Absent for the controller. */
  readonly nodeName?: string
  readonly condition: ConfigurationCondition
  /** `frr` if the ConfigurationState condition is about reloading FRR. Absent if it is about validating the custom resources. */
  readonly source?: "frr"
  /** The gateways of the speaker's node. If absent, the last ones stay. */
  readonly gateways?: readonly string[]
}

/** The status condition of a ConfigurationState resource: whether the controller or speaker has applied the configuration. */
export type ConfigurationCondition =
  /** The configuration was applied. `message` holds the warnings, if any. */
  | { readonly status: "True"; readonly reason: "Reconciled"; readonly message: string }
  /** The configuration was not applied. For `ConfigurationError`, `message` begins with `configuration error: `. */
  | { readonly status: "False"; readonly reason: "ConfigurationError" | "UnknownError"; readonly message: string }

/**
 * The desired ServiceL2Status or ServiceBGPStatus objects of one node: one per Service, and one for each additional address, under
 * the key `namespace/name/address`.
 * An incremental update lists only the changed Services.
 */
export interface DesiredServiceStatuses {
  readonly kind: "layer2" | "bgp"
  readonly nodeName: string
  /**
   * The interfaces (layer 2) or the peers (BGP) through which the node announces each Service.
   * An empty list of interfaces means all interfaces. An empty list of peers means that the Service is not announced.
   */
  readonly services: ReadonlyMap<ServiceKey, readonly string[]>
  /**
   * The Services that are no longer announced. Set this field only in an incremental update. The first update must be a
   * full one.
   */
  readonly removed?: readonly ServiceKey[]
}

/** The desired status condition of one type for each Service. Conditions of other types are not changed. */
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
  /** How many nodes must report this problem before it appears in the Service's status conditions. The default is 1. */
  readonly nodes?: number
}

/** The reason codes of the problems that a speaker can detect for a Service. */
export const findingReasons = [
  // ARP or NDP traffic shows that two nodes announce the address, because gossip is partitioned.
  "GossipSplit",
  // The Redis server that detects split brains shows that two nodes announce the address.
  "BothAnnounce",
  // ARP or NDP requests for the address get no reply.
  "NoReply",
  // ARP or NDP requests do not reach the node that announces the address.
  "RequestsLost",
  // The announcing node sends ARP or NDP replies, but the network loses them.
  "RepliesLost",
  // The announcing node receives ARP or NDP requests, but sends no replies.
  "NotAnswering",
  // The Service relies on BGP, but no session of this node carries its routes.
  "NoSession",
] as const
/** The reason code of a problem that a speaker has detected for a Service. `findingReasons` describes the codes. */
export type FindingReason = (typeof findingReasons)[number]

/** One speaker's report of Service problems, as the controller receives it. */
export interface ReceivedServiceReport extends ServiceReport {
  /** The time at which the speaker last wrote its report of Service problems (`renewTime`). It changes with every write. */
  readonly renewed: string
}

/** One speaker's report of which other nodes answer its liveness probes and which do not. */
export interface SilentNodeReport {
  readonly nodeName: string
  /** Time since the last response, by unresponsive node. */
  readonly silentForMs: ReadonlyMap<string, number>
  /** The nodes that answered the reporting speaker's latest liveness probes. */
  readonly answered: readonly string[]
  /**
   * The time at which the speaker measured how long each node had been unresponsive, in Unix milliseconds.
   * The report may be written to the API server later.
   * The writer then adds the delay to the measured durations, so that they are up to date.
   */
  readonly wallMs: number
}

/** A speaker's report of unresponsive nodes, as the controller reads it from a SilentNodeReport object. */
export interface ParsedSilentNodeReport extends Omit<SilentNodeReport, "wallMs"> {
  /**
   * The time at which the speaker last wrote its report of unresponsive nodes (`renewTime`).
   * It changes with every write.
   */
  readonly renewed: string
}

/** The maximum number of unresponsive nodes that a speaker can list in one report to the controller. */
export const maxSilentNodes = 32

/** Maximum number of findings in a ServiceReport. */
export const maxServiceFindings = 500

/** How long a speaker's ServiceReport stays valid at the controller. A restarting speaker sends a new one within this time. */
export const reportTtlMs = 45_000

/** The BGPSessionState objects that should exist for a node, one per BGPPeer. */
export interface DesiredSessionStates {
  readonly nodeName: string
  /** The state of each session, by the name of its BGPPeer. */
  readonly sessions: ReadonlyMap<string, SessionState>
}

/** What is wrong with a BGP session. The speaker's report, the BGPSessionState and the command all have these fields. */
export interface SessionFaults {
  /** Human-readable reason for the last failure. */
  readonly lastError?: string
  /** Absent while the session is established, and before its first attempt has ended. */
  readonly failure?: SessionFailure
  /** Absent or empty if the session carries both families, or is down. */
  readonly blockedFamilies?: readonly BlockedFamily[]
  /** Why a new speaker would not open the same session. The `peers` actor adds it, for all backends. */
  readonly restartRisk?: string
}

/** The status of a BGPSessionState. */
export interface SessionState extends SessionFaults {
  /** The peer's address, or the interface name for an unnumbered peer. */
  readonly peer: string
  readonly vrf?: string
  readonly resolved?: ResolvedFields
  readonly bgpStatus: "Idle" | "Connect" | "Active" | "OpenSent" | "OpenConfirm" | "Established"
  readonly bfdStatus: "up" | "down" | "init" | "adminDown" | "N/A"
  /** When the session was established, in Unix milliseconds. Absent unless it is established now. */
  readonly establishedSinceMs?: number
}
