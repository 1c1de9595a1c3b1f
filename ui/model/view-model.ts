/** What the page shows, as one value: plain data that crosses to the browser. */
export interface ViewModel {
  /** The context of the kubeconfig, or the lab. */
  readonly cluster: string
  /** Unix milliseconds. */
  readonly atMs: number
  /** In name order, as all lists here. */
  readonly nodes: readonly NodeModel[]
  readonly services: readonly ServiceModel[]
  readonly pools: readonly PoolModel[]
  readonly routers: readonly RouterModel[]
  readonly sessions: readonly SessionModel[]
  readonly health: Health
  /** Absent: this is no lab, and nothing can be broken. */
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

export interface HealthItem {
  readonly text: string
  readonly severity: Severity
  /** The view of the page that has the details. */
  readonly view: "map" | "services" | "pools" | "sessions"
  /** Key of the Service, if the item concerns exactly one. */
  readonly service?: string
}

/** Also the name of a CSS class. */
export type Severity = "good" | "warn" | "bad" | "plain"

/** What is new in a view model. */
export interface Update {
  readonly version: string
  /** Everything is in it. Otherwise only what has changed since the version before. */
  readonly whole: boolean
  readonly model: Partial<Omit<ViewModel, "services">>
  /** New ones, and those that have changed. */
  readonly services: readonly ServiceModel[]
  /** Keys of those that are no more. */
  readonly gone: readonly string[]
}

export interface NodeModel {
  readonly name: string
  readonly addresses: readonly string[]
  /** `silent`: the node does not answer any other node. `not-known`: in the past, or if Pods cannot be read. */
  readonly speaker: "ready" | "not-ready" | "silent" | "none" | "not-known"
  /** Why it announces nothing, in words. Absent: it may announce. */
  readonly fault?: string
  /** The subnet that the node shares with its neighbours. Absent: its speaker has not said. */
  readonly segment?: string
}

/** A Service of type LoadBalancer. */
export interface ServiceModel {
  /** `namespace/name`. */
  readonly key: string
  readonly addresses: readonly string[]
  readonly pool?: string
  /** Such as `443/TCP`. Absent in the past and in plans, as is `createdMs`. */
  readonly ports?: readonly string[]
  /** Unix milliseconds. */
  readonly createdMs?: number
  /** Nodes that answer ARP and NDP for it: usually one. */
  readonly layer2: readonly string[]
  /** Why another node answered for it until a moment ago. Absent: none did. */
  readonly takeoverReason?: string
  /** Nodes that announce it to BGP peers, and have a session with one of them. */
  readonly bgp: readonly string[]
  /** Names of those peers. Absent: it is not known to which. */
  readonly routers?: readonly string[]
  /** Why clients do not reach it, as far as the cluster's objects tell. */
  readonly problem?: string
}

export interface PoolModel {
  readonly name: string
  readonly autoAssign: boolean
  readonly ranges: readonly RangeModel[]
  /** Totals over all ranges, for each address family that the pool has. */
  readonly usage: readonly { readonly family: "IPv4" | "IPv6"; readonly size: number; readonly assigned: number }[]
  /** What is wrong with it, or probably not meant so. */
  readonly notes: readonly string[]
}

/** A line of `addresses` in a pool. */
export interface RangeModel {
  readonly text: string
  readonly first: string
  /** Addresses from the first to the last. */
  readonly length: number
  /** Those of them that can be given. */
  readonly size: number
  readonly taken: readonly TakenAddress[]
}

export interface TakenAddress {
  readonly ip: string
  /** How many addresses of the range come before it. */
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
  /** As BGPSessionState has it, or that the speaker does not run. */
  readonly state: string
  readonly bfd: string
  /** Unix milliseconds. Absent: it is not established. */
  readonly sinceMs?: number
  readonly lastError?: string
}

/** Something that happened, in words. */
export interface TimelineEvent {
  /** Unix milliseconds. */
  readonly atMs: number
  readonly severity: Severity
  readonly text: string
  readonly reason?: string
  /** If the event stands for several, the texts of the first of them. */
  readonly details?: readonly string[]
  /** The Service that it is about. */
  readonly service?: string
}

export interface Timeline {
  /** The newest first. */
  readonly events: readonly TimelineEvent[]
  /** How many there are; not all of them are shown. */
  readonly count: number
  /** Who did not answer, each a sentence. */
  readonly errors: readonly string[]
}

/** How the BGP session of a node with a router came and went. */
export interface SessionHistory {
  readonly node: string
  readonly router: string
  /** The oldest first. */
  readonly changes: readonly { readonly atMs: number; readonly up: boolean }[]
}

/** Something in a lab that one can break, to see what happens. */
export interface Experiment {
  readonly what: "speaker" | "link" | "gossip"
  readonly node: string
  readonly broken: boolean
}
