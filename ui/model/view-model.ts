/** The data that the page and `top` show. It is sent to the browser as JSON. */
export interface ViewModel {
  /** The context of the kubeconfig, or the lab. */
  readonly cluster: string
  /** Unix milliseconds. */
  readonly atMs: number
  /** Sorted by name, like the other lists. */
  readonly nodes: readonly NodeModel[]
  readonly services: readonly ServiceModel[]
  readonly pools: readonly PoolModel[]
  readonly routers: readonly RouterModel[]
  readonly sessions: readonly SessionModel[]
  readonly health: Health
  /** The faults that can be injected. Only in a lab. */
  readonly experiments?: readonly Experiment[]
}

/** The verdict that the page and `top` show first. It rests on the cluster's objects, and not on probes. */
export interface Health {
  /** Such as "No problems found" or "3 problems". */
  readonly headline: string
  readonly severity: Severity
  /** Such as "21/24 BGP sessions up". */
  readonly counts: readonly HealthItem[]
  /** Failed checks, then those that could not be completed. */
  readonly problems: readonly HealthItem[]
}

/** A count or a problem, with the place of its details. */
export interface HealthItem {
  readonly text: string
  readonly severity: Severity
  /** The view of the page that has the details. */
  readonly view: "map" | "services" | "pools" | "sessions"
  /** Key of the Service, if the item concerns exactly one. */
  readonly service?: string
}

/** The severity of a problem or event. The page uses it as a CSS class. */
export type Severity = "good" | "warn" | "bad" | "plain"

/** The difference between two versions of the view model. */
export interface ViewModelUpdate {
  readonly version: string
  /** True if the update is a complete view model. */
  readonly whole: boolean
  readonly model: Partial<Omit<ViewModel, "services">>
  /** Added and changed Services. */
  readonly services: readonly ServiceModel[]
  /** Keys of removed Services. */
  readonly removed: readonly string[]
}

/** A node with the state of its speaker. */
export interface NodeModel {
  readonly name: string
  readonly addresses: readonly string[]
  /** `silent`: the node does not answer any other node. `not-known`: Pods cannot be read, or the model is historical. */
  readonly speaker: "ready" | "not-ready" | "silent" | "none" | "not-known"
  /** The reason why the node may not announce. Absent if it is eligible. */
  readonly problem?: string
  /** The subnet of the node's address. Absent until its speaker reports it. */
  readonly segment?: string
}

/** A Service of type LoadBalancer. */
export interface ServiceModel {
  /** `namespace/name`. */
  readonly key: string
  readonly addresses: readonly string[]
  readonly pool?: string
  /** Such as `443/TCP`. Like `createdMs`, absent in historical models and in plans. */
  readonly ports?: readonly string[]
  /** Unix milliseconds. */
  readonly createdMs?: number
  /** Nodes that answer ARP and NDP for it: usually one. */
  readonly layer2: readonly string[]
  /** The reason for a recent fail-over. Present until the ServiceL2Status names the new node. */
  readonly takeoverReason?: string
  /** Nodes that announce it to BGP peers, and have a session with one of them. */
  readonly bgp: readonly string[]
  /** Names of those BGP peers, if known. */
  readonly routers?: readonly string[]
  /** The reason why the Service is pending or not announced. */
  readonly problem?: string
}

/** An IPAddressPool with its assigned addresses. */
export interface PoolModel {
  readonly name: string
  readonly autoAssign: boolean
  readonly ranges: readonly RangeModel[]
  /** Totals over all ranges, for each address family that the pool has. */
  readonly usage: readonly { readonly family: "IPv4" | "IPv6"; readonly size: number; readonly assigned: number }[]
  /** Validation errors and warnings. */
  readonly notes: readonly string[]
}

/** A line of `addresses` in a pool. */
export interface RangeModel {
  readonly text: string
  readonly first: string
  /** Number of addresses in the range. */
  readonly length: number
  /** Number of assignable addresses. */
  readonly size: number
  readonly taken: readonly AssignedAddress[]
}

export interface AssignedAddress {
  readonly ip: string
  /** Index of the address in its range. */
  readonly offset: number
}

/** A BGPPeer. */
export interface RouterModel {
  readonly name: string
  readonly address: string
  readonly asn: string
}

/** A BGP session of one node with one router. */
export interface SessionModel {
  readonly node: string
  readonly router: string
  readonly up: boolean
  /** The state in BGPSessionState, or "speaker not ready". */
  readonly state: string
  readonly bfd: string
  /** Unix milliseconds. Absent: it is not established. */
  readonly sinceMs?: number
  readonly lastError?: string
}

/** An entry of the timeline. */
export interface TimelineEvent {
  /** Unix milliseconds. */
  readonly atMs: number
  readonly severity: Severity
  readonly text: string
  readonly reason?: string
  /** For a group of history entries, the texts of the first 50. */
  readonly details?: readonly string[]
  /** Key of the Service that the event concerns. */
  readonly service?: string
}

/** The past events of the cluster, or of one object. */
export interface Timeline {
  /** The newest first. */
  readonly events: readonly TimelineEvent[]
  /** Total number of events, including those left out. */
  readonly count: number
  /** One error for each daemon whose history could not be read. */
  readonly errors: readonly string[]
}

/** The state changes of one BGP session. */
export interface SessionHistory {
  readonly node: string
  readonly router: string
  /** The oldest first. */
  readonly changes: readonly { readonly atMs: number; readonly up: boolean }[]
}

/** A fault that can be injected in a lab. */
export interface Experiment {
  readonly target: "speaker" | "link" | "gossip"
  readonly node: string
  readonly broken: boolean
}
