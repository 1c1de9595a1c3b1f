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
 * The cluster as the actors see it. `kubernetes/` implements it over a real API server, tests in memory. Watches are
 * level-triggered: a callback says what *is*, may come late or twice, and after a reconnect comes for every difference.
 */
export interface ClusterApi {
  /** Calls back until stopped. `synced` is called once, when everything that exists was told. */
  watch(wanted: Watched, on: ClusterHandlers): { stop(): void }
  /** One write of status and annotations together, against `resourceVersion`. */
  writeServiceStatus(write: ServiceStatusWrite): Promise<WriteOutcome>
  /** Recorded on the Service; repeated ones are counted in one Event object. Never fails: losses are counted. */
  recordEvent(event: ServiceEvent): void
  /** Likewise, on a Node. */
  recordNodeEvent(event: NodeEvent): void
  /**
   * Wishes, not commands: the newest one for its object holds until `forgetWishes`. It is written when the object
   * differs, again when somebody changes or deletes the object, and retried for as long as the server refuses.
   */
  writePoolStatus(status: PoolStatus): void
  reportConfiguration(report: ConfigurationReport): void
  /** Always the whole set: what is not in it is taken away. Before the first call nothing is touched. */
  desiredServiceStatuses(desired: DesiredServiceStatuses): void
  /** Always the whole set, as above. */
  desiredSessionStates(desired: DesiredSessionStates): void
  /** The newest set counts. A Service that is not in it keeps the condition that it has. For the controller alone. */
  desiredServiceConditions(desired: DesiredServiceConditions): void
  /**
   * What the speaker of one node has found out about Services, for the controller to hear. Always the whole set. It counts
   * for `reportLastsMs`: what lasts longer is reported again.
   */
  reportServices(report: ServiceReport): void
  /** Which nodes do not answer the speaker of one node, for the controller to hear. */
  reportSilentNodes(report: SilentNodeReport): void
  /**
   * `not-ready`: no Service sends requests to the Pods of this node any more. `as-they-are`: what was written for that is
   * taken back. For the controller alone.
   */
  desiredPodReadiness(node: string, wish: "not-ready" | "as-they-are"): void
  /** When the kubelet of this node renewed its Lease last, as text. Undefined: it cannot be read. */
  kubeletRenewed(node: string): Promise<string | undefined>
  /** Checks the API connection now, and replaces it if it is unresponsive. A silent node may have run the API server. */
  checkConnection(): void
  /** Somebody else leads now: requests under way are dropped, and nothing is written until it is wished for again. */
  forgetWishes(): void
}

export interface Watched {
  readonly services?: boolean
  readonly endpoints?: boolean
  /** Pools, advertisements, peers, communities, BFD profiles of our namespace, with nodes and namespaces. */
  readonly configuration?: boolean
  /** With `configuration`: the passwords of peers too. Only for who needs them. */
  readonly passwordSecrets?: boolean
  readonly nodes?: boolean
  /** What speakers report of Services. */
  readonly serviceReports?: boolean
  /** What speakers report of nodes that do not answer. */
  readonly silentNodes?: boolean
  /** Pods of our namespace with these labels: the speakers. */
  readonly speakerPods?: { readonly labelSelector: string }
}

export interface ClusterHandlers {
  service?(key: ServiceKey, service: ServiceFacts | undefined): void
  endpoints?(key: ServiceKey, endpoints: EndpointFacts): void
  node?(name: string, node: NodeFacts | undefined): void
  /** Always the whole set. */
  configuration?(facts: ConfigurationFacts): void
  /** Always the whole set. */
  serviceReports?(reports: readonly HeardServiceReport[]): void
  /** Always the whole set. */
  silentNodes?(reports: readonly HeardSilentNodes[]): void
  /** Always the whole set. */
  speakerPods?(pods: readonly SpeakerPodFacts[]): void
  synced(): void
  /** The connection to the API server went or came back, with the reason in words. Known state stays in force meanwhile. */
  connection?(connected: boolean, reason: string): void
}

export interface ServiceStatusWrite {
  readonly key: ServiceKey
  readonly uid: string
  readonly resourceVersion: string
  /** The addresses for `status.loadBalancer.ingress`, in order; empty clears it. */
  readonly ingress: readonly string[]
  /** Annotations to set (text) or remove (undefined). */
  readonly annotations: Readonly<Record<string, string | undefined>>
  /** Entries of `status.conditions` to set, or to remove (undefined), by type. Those of others stay. */
  readonly conditions?: Readonly<Record<string, ServiceCondition | undefined>>
}

export type WriteOutcome =
  | { readonly kind: "written"; readonly resourceVersion: string }
  /** Somebody wrote first: read again, decide again. */
  | { readonly kind: "conflict" }
  | { readonly kind: "gone" }
  | { readonly kind: "failed"; readonly message: string; readonly retryAfterMs?: number }

export interface ServiceEvent {
  readonly key: ServiceKey
  readonly uid: string
  readonly type: "Normal" | "Warning"
  readonly reason: string
  readonly message: string
  /** Source component: `metallb-controller` or `metallb-speaker`. */
  readonly component: string
  /** A node: of many alike at once, those past the first hundred are told together in one Event of that Node. */
  readonly gatherOn?: string
}

export interface NodeEvent extends Pick<ServiceEvent, "type" | "reason" | "message" | "component"> {
  readonly node: string
}

/** For the status of an IPAddressPool; each fits int64. */
export interface PoolStatus {
  /** Of the pool. */
  readonly name: string
  readonly assignedIPv4: bigint
  readonly assignedIPv6: bigint
  readonly availableIPv4: bigint
  readonly availableIPv6: bigint
}

/** What a component says of the configuration, for its ConfigurationState. */
export interface ConfigurationReport {
  readonly component: "controller" | "speaker"
  /** Of the speaker. */
  readonly nodeName?: string
  readonly condition: ConfigurationCondition
  /** `frr`: whether FRR takes what the speaker makes of it. Absent: whether the resources are valid. */
  readonly about?: "frr"
}

export type ConfigurationCondition =
  /** `message`: what has no effect, if anything. */
  | { readonly status: "True"; readonly reason: "Reconciled"; readonly message: string }
  /** `message` begins with `configuration error: ` for the first reason. */
  | { readonly status: "False"; readonly reason: "ConfigurationError" | "UnknownError"; readonly message: string }

/** What this node announces: one ServiceL2Status or ServiceBGPStatus for each Service. */
export interface DesiredServiceStatuses {
  readonly kind: "layer2" | "bgp"
  readonly nodeName: string
  /** Layer 2: the interfaces, none for all of them. BGP: the names of the BGPPeers; none counts as not announced. */
  readonly services: ReadonlyMap<ServiceKey, readonly string[]>
  /** Present if `services` lists only new and changed Services. Absent if it lists all, as the first call must. */
  readonly removed?: readonly ServiceKey[]
}

/** One entry of `status.conditions` in some Services; those of other types stay. */
export interface DesiredServiceConditions {
  readonly type: string
  readonly services: ReadonlyMap<ServiceKey, { readonly uid: string; readonly condition: ServiceCondition }>
}

/** What the speaker of one node has found out about Services. */
export interface ServiceReport {
  readonly nodeName: string
  readonly findings: readonly ServiceFinding[]
}

export interface ServiceFinding {
  readonly service: ServiceKey
  /** Of the Service. */
  readonly uid: string
  readonly reason: FindingReason
  /** For people. */
  readonly message: string
  /** The controller believes the finding only if the speakers of so many nodes report the same. Absent: one is enough. */
  readonly nodes?: number
}

/**
 * `GossipSplit`, `BothAnnounce`: another node has an address as well, seen on the wire or by the witness. `NoReply`: the
 * node that should answer for an address is not heard. `RequestsLost`, `RepliesLost`, `NotAnswering`: what that node itself says
 * of it. `NoSession`: only BGP announces the Service, and no session of this node carries its routes.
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
export type FindingReason = (typeof findingReasons)[number]

export interface HeardServiceReport extends ServiceReport {
  /** Another text each time that the speaker reports. */
  readonly renewed: string
}

/** What the speaker of one node finds when it asks the other nodes. */
export interface SilentNodeReport {
  readonly nodeName: string
  /** By node: how long it has not answered. Empty: all answer. */
  readonly silentForMs: ReadonlyMap<string, number>
  /** Those that answered at the same time. */
  readonly answered: readonly string[]
  /** When this was so, milliseconds since 1970. What is written later says a longer time of silence. */
  readonly wallMs: number
}

export interface HeardSilentNodes extends Omit<SilentNodeReport, "wallMs"> {
  /** Another text each time that the speaker reports. */
  readonly renewed: string
}

/** As many nodes as one speaker asks. */
export const mostSilentNodes = 32

/** As many findings as one speaker reports. */
export const mostFindings = 500

/** So long a report counts after it was heard: a speaker that is started anew speaks again before that. */
export const reportLastsMs = 45_000

/** How the BGP sessions of this node stand: one BGPSessionState for each BGPPeer. */
export interface DesiredSessionStates {
  readonly nodeName: string
  /** By the name of the BGPPeer. */
  readonly sessions: ReadonlyMap<string, SessionState>
}

/** As the object's status has it. */
export interface SessionState {
  /** Address, or the name of an interface. */
  readonly peer: string
  readonly vrf?: string
  readonly bgpStatus: "Idle" | "Connect" | "Active" | "OpenSent" | "OpenConfirm" | "Established"
  readonly bfdStatus: "up" | "down" | "init" | "adminDown" | "N/A"
  /** Unix milliseconds; while it is established. */
  readonly establishedSinceMs?: number
  readonly lastError?: string
}
