/*
 * What a speaker can be asked about one Service, and what it answers. Plain data, as it travels in JSON.
 *
 *     POST /debug/probe?service=default/web&ask=answerers,ingress      on the health port of a speaker
 *
 * One request asks any number of questions about one Service; the speaker looks for all answers at the same time. A
 * request names no address: a speaker looks only at addresses, endpoints and peers that it knows itself.
 */

/** What one speaker saw. */
export interface Observations {
  readonly service: string
  /** The speaker's own. */
  readonly node: string
  /** Unix milliseconds, when it began to look. */
  readonly atMs: number
  readonly tookMs: number
  /** One entry for each question that was asked. */
  readonly answers: { readonly [Name in Question]?: Looked<Answers[Name]> }
}

/** The nodes that a request is about. The speaker resolves these names itself. */
export interface ProbeTargets {
  /** The node that answers ARP and NDP. The default is the result of this speaker's election. */
  readonly leader?: string
  /** The interfaces on which that node announces. The default is all. */
  readonly interfaces?: readonly string[]
  /** The node for the `nextHop` probe. */
  readonly nextHop?: string
}

export interface ServicePort {
  /** `TCP`, `UDP` or `SCTP`. */
  readonly protocol: string
  readonly port: number
}

export type Question = keyof Answers

/** What was seen, or why the speaker could not look. */
export type Looked<Seen> = { readonly seen: Seen } | { readonly couldNotLook: Hindrance }

export interface Hindrance {
  readonly reason: HindranceReason
  /** The end of the sentence "could not look, because …". */
  readonly because: string
}

/**
 * `not-applicable`: the question makes no sense for this Service, or on this node. `not-known`: the speaker lacks something,
 * such as who leads, or the MAC of that node. `not-permitted`: the kernel refused. `failed`: something in the speaker did.
 * `no-route`, `no-neighbour`: the kernel has no route to the target, or the next hop does not answer ARP or NDP.
 */
export type HindranceReason = "not-applicable" | "not-known" | "not-permitted" | "failed" | "no-route" | "no-neighbour"

export interface Answers {
  /** How the kernel of this node is set up where the Service's traffic arrives. */
  readonly interfaces: InterfacesSeen
  /** Who answers ARP or NDP for the Service's addresses. */
  readonly answerers: readonly AnswerersSeen[]
  /** Which of these questions arrived here. To be asked of the node that leads, after the others have asked. */
  readonly requestsHeard: readonly RequestsHeard[]
  /** Hosts that have asked for the Service's addresses lately. Ask the node that leads: only this node remembers them. */
  readonly clients: readonly ClientSeen[]
  /** Whether the node that leads accepts connections to the Service. */
  readonly ingress: readonly IngressSeen[]
  /** Whether one node that announces by BGP accepts connections to the Service. */
  readonly nextHop: readonly IngressSeen[]
  /** Whether routers bring packets for the Service to a node that accepts them. */
  readonly routers: readonly RouterSeen[]
  /** Whether this node's kernel would drop what clients send, by their addresses. */
  readonly returnPath: ReturnPathSeen
  /** Whether the Service's endpoints accept connections from this node. */
  readonly endpoints: EndpointsSeen
  /** Why there is no session to a BGP peer. */
  readonly sessions: SessionsSeen
}

export interface InterfacesSeen {
  /** Those on which this speaker can announce, those that are named, and those in the subnet of a Service address. */
  readonly interfaces: readonly InterfaceSeen[]
  /** Whom the kernel knows on these interfaces. */
  readonly neighbours: readonly NeighbourSeen[]
  /** Neighbours that found no room in the answer. */
  readonly neighboursLeftOut: number
}

export interface InterfaceSeen {
  readonly name: string
  /** Empty: it has none, as `lo`. */
  readonly mac: string
  /** Administratively up and with carrier. */
  readonly up: boolean
  /** This speaker announces on it, where an advertisement asks for that. */
  readonly canAnnounce: boolean
  /** The first rule that keeps the speaker from answering ARP or NDP on it. */
  readonly restriction?: "excluded" | "down" | "has-master" | "no-arp" | "no-broadcast" | "no-link-local"
  /** The bridge, bond or VRF that it is a port of. */
  readonly master?: string
  /** `192.0.2.12/24`; at most 32 of them. */
  readonly addresses: readonly string[]
  /** Those of the Service that the interface has. */
  readonly serviceAddresses: readonly string[]
  /** What is in force: the larger of `conf.all` and the interface's own. */
  readonly arpIgnore: number
  readonly arpAnnounce: number
  readonly rpFilter: number
  /** Set for all interfaces, or for this one. */
  readonly proxyArp: boolean
}

export interface NeighbourSeen {
  readonly address: string
  readonly interface: string
  /** Empty: nobody has answered. */
  readonly mac: string
  readonly state: "reachable" | "stale" | "delay" | "probe" | "incomplete" | "failed" | "permanent" | "noarp"
}

/** One address of the Service, asked for on one interface. */
export interface AnswerersSeen {
  readonly address: string
  readonly interface: string
  /** Of this node, where it asked from. */
  readonly ownMac: string
  /** The interface has an address in the subnet of the Service address. */
  readonly isInSubnet: boolean
  /** Also the replies of those who answer only when a request says who asks, as a kernel with `proxy_arp`. */
  readonly byBroadcast: Asked
  /** Sent to the leader's MAC alone. Absent: the first broadcast was answered, or the leader's MAC is not known. */
  readonly toLeaderAlone?: Asked
  /** By broadcast for the leader node's own address, which its kernel answers. Absent: likewise, or of another subnet. */
  readonly forLeadersOwnAddress?: Asked & { readonly address: string }
}

export interface Asked {
  readonly requestsSent: number
  /** All that came, in order. */
  readonly replies: readonly ReplySeen[]
}

export interface ReplySeen {
  readonly mac: string
  /** The node that has this MAC. Absent: no member of the gossip ring that this speaker knows. */
  readonly node?: string
  /** After the last request before it. */
  readonly afterMs: number
}

/** The requests for one address of the Service that this node has got since its layer 2 thread began. */
export interface RequestsHeard {
  readonly address: string
  readonly requestsReceived: number
  readonly repliesSent: number
  /** The requests among them that other speakers sent for `answerers`. To count those of one test, ask before and after it. */
  readonly probes: readonly ProbesHeard[]
}

export interface ProbesHeard {
  /** Of the node that asked. */
  readonly mac: string
  readonly interface: string
  readonly byBroadcast: number
  readonly toThisNodeAlone: number
  readonly repliesSent: number
  readonly lastAgoMs: number
}

/** A host on the segment that has asked for an address of the Service by ARP or NDP. A router asks for clients behind it. */
export interface ClientSeen {
  /** Of the Service. */
  readonly address: string
  readonly client: string
  readonly lastAgoMs: number
}

/** What became of one attempt to connect. */
export interface Attempt {
  readonly outcome:
    | "accepted"
    | "refused"
    /** Nothing came back in time. */
    | "silent"
    /** A router or a host said by ICMP that it does not go on from there. */
    | "unreachable"
  /** Until the answer; for `silent` how long was waited. */
  readonly afterMs: number
  /** For `unreachable`: who said so, and in words why. */
  readonly unreachable?: { readonly by: string; readonly why: string }
}

/** One SYN or empty UDP datagram for a port of the Service. A TCP connection is never completed. */
export interface IngressSeen extends Omit<Attempt, "outcome">, ServicePort {
  readonly address: string
  readonly source?: string
  readonly interface: string
  /** The destination MAC. */
  readonly mac: string
  /**
   * `came-back`: the packet was routed to the probing node, which cannot answer itself. `no-source`: nothing was sent, because
   * the interface has no address of that family.
   */
  readonly outcome: Attempt["outcome"] | "came-back" | "no-source"
}

/** The same probe, sent to a router that has a BGP session with this node. */
export interface RouterSeen extends IngressSeen {
  /** The name of the BGPPeer. */
  readonly peer: string
  readonly router: string
}

export interface ReturnPathSeen {
  /** Where the Service's traffic can arrive. For each: what the kernel would do with packets from each part of the environment. */
  readonly arriving: readonly ArrivingSeen[]
  /** Packets that this node dropped because of `rp_filter`, since it started (TcpExtIPReversePathFilter). */
  readonly reversePathDrops: number
  /** How many of them while the speaker looked. */
  readonly reversePathDropsNow: number
}

export interface ArrivingSeen {
  readonly interface: string
  readonly rpFilter: number
  /** IPv4, the longest prefix first: the first that contains a client's address is about this client. */
  readonly sources: readonly SourceSeen[]
  /** Routes that found no room in the answer. */
  readonly sourcesLeftOut: number
}

export interface SourceSeen {
  /** A route of this node, as `203.0.113.0/30`, or `0.0.0.0/0`. */
  readonly prefix: string
  /** What the kernel says to a packet of that source that comes in by the interface. */
  readonly accepted: boolean
  /** The way back. Absent: there is none. */
  readonly backBy?: string
  readonly gateway?: string
}

export interface EndpointsSeen {
  readonly endpoints: readonly EndpointSeen[]
  /** Endpoints that were not asked, because there are too many. */
  readonly leftOut: number
}

export interface EndpointSeen extends Attempt {
  readonly address: string
  readonly port: number
  /** Where it runs. */
  readonly node?: string
  /** Kubernetes calls it ready. */
  readonly ready: boolean
}

export interface SessionsSeen {
  readonly sessions: readonly SessionSeen[]
  /** Segments that this node dropped on TCP connections since it started, by the kernel's name, as `TCPMD5Failure`. */
  readonly dropped: Readonly<Record<string, number>>
}

export interface SessionSeen {
  /** The BGPPeer. */
  readonly peer: string
  readonly address: string
  readonly port: number
  readonly state: "idle" | "connect" | "active" | "open-sent" | "open-confirm" | "established"
  /** Unix milliseconds of the last change of `state`. */
  readonly sinceMs: number
  /** Unix milliseconds when it was lost last, and when this node got another password for it. Absent: not known. */
  readonly lostMs?: number
  readonly passwordChangedMs?: number
  /** TCP MD5 (RFC 2385) or TCP-AO (RFC 5925): what this node signs with. */
  readonly authentication: "none" | "md5" | "ao"
  readonly vrf?: string
  readonly lastError?: string
  readonly lastNotification?: {
    readonly direction: "sent" | "received"
    /** RFC 4271 §4.5. */
    readonly code: number
    readonly subcode: number
    readonly text: string
    /** Unix milliseconds. */
    readonly atMs: number
  }
  /** How packets to the peer leave. Absent: there is no way to it. */
  readonly path?: { readonly interface: string; readonly gateway?: string }
  /** Looked at only while the session is not established. */
  readonly attempts?: SessionAttempts
}

/** One SYN each, none of them signed and none completed: the peer's BGP sees nothing of them. */
export interface SessionAttempts {
  /** From the address that the session uses, to its port. */
  readonly unsigned: Looked<Attempt>
  /**
   * To the same port from another address of this node, which is no neighbour of the peer's. Where the node has none in the peer's
   * subnet, between the link-local addresses of both.
   */
  readonly fromOtherAddress: Looked<Attempt & { readonly from: string }>
  /** To a port on which no router listens: whether the peer is there at all. */
  readonly toClosedPort: Looked<Attempt & { readonly port: number }>
}
