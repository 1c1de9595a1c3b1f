import type { Advice } from "../../../diagnosis/advice.ts"

/** The cluster state that the web dashboard and `troupe top` show. It is sent to the browser as JSON. */
export interface ViewModel {
  /** The name to display for the cluster: the kubeconfig context or the lab's name, followed by any Service filters. */
  readonly cluster: string
  /** The time at which the cluster was in this state, in Unix milliseconds. */
  readonly atMs: number
  /** The nodes of the cluster. Like the other lists, it is sorted by name. */
  readonly nodes: readonly NodeModel[]
  readonly services: readonly ServiceModel[]
  readonly pools: readonly PoolModel[]
  readonly routers: readonly RouterModel[]
  readonly sessions: readonly SessionModel[]
  /** Set if `sessions` is incomplete, because MetalLB writes no BGPSessionStates, or the user may not read them. */
  readonly sessionsUnknown?: true
  /** The `spec.loadBalancerClass` of each Service that another load balancer manages, by key. Absent if there are none. */
  readonly otherClasses?: Readonly<Record<string, string>>
  readonly health: ClusterHealth
  /** Counts the changes of the cluster that outdate a plan. */
  readonly revision?: number
  /** The faults that the user can inject from the dashboard. Present only in `troupe lab`. */
  readonly experiments?: readonly InjectableFault[]
}

/** The overall health that the dashboard and `troupe top` show. It has the findings of `troupe status`. */
export interface ClusterHealth {
  /** The overall state in a few words, such as "No problems found" or "3 problems". */
  readonly headline: string
  readonly severity: Severity
  /** What the headline rests on. */
  readonly scope: string
  /** The key figures of the cluster, such as "21/24 BGP sessions up". */
  readonly counts: readonly HealthItem[]
  /** The cluster health checks that failed, followed by the checks that could not be completed. */
  readonly problems: readonly HealthItem[]
  /** Set while the API server does not answer: the time of its last answer. All else in the view model may be that old. */
  readonly staleSinceMs?: number
}

/** One line of the health summary: a count such as "21/24 BGP sessions up", or a problem. It links to the details. */
export interface HealthItem {
  readonly text: string
  readonly severity: Severity
  /** The dashboard page that this line of the health summary links to. */
  readonly view: "map" | "services" | "pools" | "sessions"
  /** The Service's `namespace/name`, if this line of the health summary concerns exactly one Service. */
  readonly service?: string
}

/** The severity of a problem or event. The dashboard uses it as a CSS class. */
export type Severity = "good" | "warn" | "bad" | "plain"

/** The changes between two versions of the cluster data that the dashboard displays. */
export interface ViewModelUpdate {
  readonly version: string
  /** True if the update contains the whole view model instead of only the changes. */
  readonly isFull: boolean
  readonly model: Partial<Omit<ViewModel, "services">>
  /** The Services that were added or changed since the previous version. */
  readonly services: readonly ServiceModel[]
  /** The `namespace/name` of each Service that was removed since the previous version of the view model. */
  readonly removed: readonly string[]
}

/** A node with the state of its speaker. */
export interface NodeModel {
  readonly name: string
  readonly addresses: readonly string[]
  /** The state of the node's speaker. */
  readonly speaker:
    | "ready"
    | "not-ready"
    // A working speaker on another node reports this node as unreachable.
    | "silent"
    // The node has no speaker Pod.
    | "none"
    // The speaker's state is unknown, because its Pod cannot be read.
    | "not-known"
    // The dashboard shows a time of which the node's speaker has no records.
    | "no-records"
  /** The reason why the node is not allowed to announce Service addresses. Absent if it is allowed to. */
  readonly problem?: string
  /** A fault that keeps traffic from the Pods, although the speaker runs. */
  readonly fault?: string
  /** The subnet of the node's address. Absent until its speaker reports it. */
  readonly segment?: string
}

/** The data that the dashboard displays for one Service of type LoadBalancer. */
export interface ServiceModel {
  /** The Service's `namespace/name`. */
  readonly key: string
  readonly addresses: readonly string[]
  readonly pool?: string
  /** The pool that a pending Service requests. */
  readonly requestedPool?: string
  /** The Service's ports, such as `443/TCP`. Absent when the dashboard shows a past state or a preview of manifests. */
  readonly ports?: readonly string[]
  /** When the Service was created, in Unix milliseconds. */
  readonly createdMs?: number
  /** The nodes that answer ARP and NDP for the Service. There is usually one. */
  readonly layer2: readonly string[]
  /** The reason for a recent layer 2 failover of the Service. Present only until the Service's ServiceL2Status is updated. */
  readonly takeoverReason?: string
  /** The nodes that announce the Service by BGP. Omits a node if all BGP sessions that should carry the announcement are down. */
  readonly bgp: readonly string[]
  /** The BGP peers that get the Service over a session that is up, if they are known. */
  readonly routers?: readonly string[]
  /** The announcers of the main addresses, and of each one that is additional or differs. Absent without those. The fields above have all. */
  readonly parts?: readonly (Pick<ServiceModel, "addresses" | "layer2" | "bgp" | "routers"> & {
    readonly hasProblem?: boolean
  })[]
  /** The reason why the Service is pending or not announced. */
  readonly problem?: string
  /** What `troupe status` finds wrong with a Service that is announced. */
  readonly fault?: Pick<HealthItem, "text" | "severity"> & { readonly fix?: readonly Advice[] }
}

/** An IPAddressPool with its assigned addresses. */
export interface PoolModel {
  readonly name: string
  readonly autoAssign: boolean
  /** How many host bits a Service keeps when the pool is renumbered, such as `ipv6=64`. Absent if it keeps none. */
  readonly keepHostBits?: string
  readonly ranges: readonly RangeModel[]
  /** Totals over all ranges, for each address family that the pool has. */
  readonly usage: readonly PoolUsage[]
  /** The first of the addresses that are reserved, awaited or retained. Absent if there are none. */
  readonly claims?: readonly { readonly address: string; readonly kind: string; readonly service: string }[]
  /** Set if the controller does not use the pool as it is written, because a pool is invalid. */
  readonly ignored?: true
  /** The validation errors and warnings for this pool. */
  readonly notes: readonly string[]
}

export interface PoolUsage {
  readonly family: "IPv4" | "IPv6"
  readonly size: number
  readonly assigned: number
  /** The addresses that a new Service can get: not assigned, excluded, reserved or awaited. Retained ones count. */
  readonly free: number
  readonly reserved: number
  /** Those of displaced Services count too. */
  readonly awaited: number
  readonly retained: number
  /** The rest of `size`: excluded, and neither assigned nor claimed. */
  readonly excluded: number
}

/** One address range of an IPAddressPool: an entry of its `spec.addresses`. */
export interface RangeModel {
  readonly text: string
  readonly first: string
  /** Number of addresses in the range. */
  readonly length: number
  /** Number of assignable addresses. */
  readonly size: number
  readonly taken: readonly AssignedAddress[]
  /** The addresses of a short range that are neither assigned nor simply free. Absent if there are none. */
  readonly marks?: readonly { readonly offset: number; readonly kind: string; readonly service?: string }[]
}

interface AssignedAddress {
  readonly ip: string
  /** Index of the address in its range. */
  readonly offset: number
}

/** A BGP router, as a BGPPeer resource describes it. */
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
  /** Set for a past time of which the records do not say whether the session was up. */
  readonly unknown?: true
  /** The session's BGP state as its BGPSessionState object reports it, or "speaker not ready". */
  readonly state: string
  readonly bfd: string
  /** When the session was established, in Unix milliseconds. Absent if it is not established. */
  readonly sinceMs?: number
  readonly lastError?: string
}

/** An event in the cluster's past, such as a failover, as the dashboard's timeline shows it. */
export interface TimelineEvent {
  /** It stays the same while further changes join the event. */
  readonly id?: string
  /** The time of the event, in Unix milliseconds. */
  readonly atMs: number
  readonly severity: Severity
  readonly text: string
  readonly reason?: string
  /** The descriptions of up to 50 individual changes that this event summarizes. Absent for a single change. */
  readonly details?: readonly string[]
  /** The `namespace/name` of the Service that the event concerns. */
  readonly service?: string
}

/** The past events of the cluster, or of one object. */
export interface Timeline {
  /** The events, newest first. */
  readonly events: readonly TimelineEvent[]
  /** The total number of matching events. It can exceed the length of `events`, which is limited. */
  readonly count: number
  /** One error for each daemon whose history could not be read. */
  readonly errors: readonly string[]
  /** False if no speaker's history could be read, as with MetalLB or without the right to forward ports. */
  readonly hasRecords: boolean
}

/** The state changes of one BGP session. */
export interface BgpSessionHistory {
  readonly node: string
  readonly router: string
  /** Oldest first. */
  readonly changes: readonly { readonly atMs: number; readonly state: "up" | "down" | "unknown" }[]
  /** The times at which it was lost, oldest first. */
  readonly lossesMs: readonly number[]
}

/** A fault that can be injected in a lab. */
export interface InjectableFault {
  readonly target: "speaker" | "link" | "gossip"
  readonly node: string
  readonly isBroken: boolean
}
