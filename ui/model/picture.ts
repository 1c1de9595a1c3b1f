/** What the page shows, as one value: plain data that crosses to the browser. */
export interface Picture {
  /** The context of the kubeconfig, or the lab. */
  readonly cluster: string
  /** Unix milliseconds. */
  readonly atMs: number
  /** In name order, as all lists here. */
  readonly nodes: readonly SeenNode[]
  readonly services: readonly SeenService[]
  readonly pools: readonly SeenPool[]
  readonly routers: readonly SeenRouter[]
  readonly sessions: readonly SeenSession[]
  /** What could not be read, each a sentence. */
  readonly unread: readonly string[]
  /** Absent: this is no lab, and nothing can be broken. */
  readonly experiments?: readonly Experiment[]
}

/** What is new in a picture. */
export interface Update {
  readonly version: string
  /** Everything is in it. Otherwise only what has changed since the version before. */
  readonly whole: boolean
  readonly picture: Partial<Omit<Picture, "services">>
  /** New ones, and those that have changed. */
  readonly services: readonly SeenService[]
  /** Keys of those that are no more. */
  readonly gone: readonly string[]
}

export interface SeenNode {
  readonly name: string
  readonly addresses: readonly string[]
  /** `silent`: the node does not answer any other node. `not-known`: this is a picture of the past. */
  readonly speaker: "ready" | "not-ready" | "silent" | "none" | "not-known"
  /** Why it announces nothing, in words. Absent: it may announce. */
  readonly fault?: string
  /** The subnet that the node shares with its neighbours. Absent: its speaker has not said. */
  readonly segment?: string
}

/** A Service of type LoadBalancer. */
export interface SeenService {
  /** `namespace/name`. */
  readonly key: string
  readonly addresses: readonly string[]
  readonly pool?: string
  /** Nodes that answer ARP and NDP for it: usually one. */
  readonly layer2: readonly string[]
  /** Why another node answered for it until a moment ago. Absent: none did. */
  readonly takenOverBecause?: string
  /** Nodes that announce it to BGP peers, and have a session with one of them. */
  readonly bgp: readonly string[]
  /** Names of those peers. Absent: it is not known to which. */
  readonly routers?: readonly string[]
  /** Why clients do not reach it, as far as the cluster's objects tell. */
  readonly problem?: string
}

export interface SeenPool {
  readonly name: string
  readonly autoAssign: boolean
  readonly ranges: readonly SeenRange[]
  /** What is wrong with it, or probably not meant so. */
  readonly notes: readonly string[]
}

/** A line of `addresses` in a pool. */
export interface SeenRange {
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
export interface SeenRouter {
  readonly name: string
  readonly address: string
  readonly asn: string
}

/** A BGP session of one node with one router. */
export interface SeenSession {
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
export interface Happening {
  /** Unix milliseconds. */
  readonly atMs: number
  readonly mood: "good" | "bad" | "plain"
  readonly text: string
  readonly because?: string
  /** The Service that it is about. */
  readonly service?: string
}

export interface Past {
  /** The newest first. */
  readonly happenings: readonly Happening[]
  /** How many there are; not all of them are shown. */
  readonly count: number
  /** Who did not answer, each a sentence. */
  readonly unheard: readonly string[]
}

/** How the BGP session of a node with a router came and went. */
export interface SessionPast {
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
