/** Defines the JSON response of a speaker's `POST /debug/probe?service=NAMESPACE/NAME&probes=PROBE,PROBE`. */

import type { SessionFailure } from "../protocols/bgp/failure.ts"

/** The results of the diagnostic probes that one speaker ran concurrently for one request. */
export interface Observations {
  readonly service: string
  /** The name of the node that ran the probes. */
  readonly node: string
  /** The start time, in Unix milliseconds. */
  readonly atMs: number
  readonly durationMs: number
  /** The result of each requested probe, by probe name. */
  readonly answers: {
    readonly [Name in ProbeName]?: ProbeResult<ObservationByProbe[Name]>
  }
}

/**
 * Options for the network tests of `troupe diagnose`.
 * They contain no addresses, so that a caller cannot make a speaker probe arbitrary targets.
 */
export interface ProbeTargets {
  /** The node that should answer ARP and NDP. If absent, the probing speaker uses the layer 2 leader that it computed itself. */
  readonly leader?: string
  /** The interfaces on which the `leader` node answers ARP and NDP. The default is all interfaces. */
  readonly interfaces?: readonly string[]
  /** A node that announces the Service by BGP. The probing speaker sends its port probes straight to that node's MAC address. */
  readonly nextHop?: string
  /** The ID of the watch that the probe `handshakes` ends. */
  readonly watch?: string
}

/** One entry of a Service's `spec.ports`. */
export interface ServicePort {
  /** The port's protocol: `TCP`, `UDP` or `SCTP`. */
  readonly protocol: string
  readonly port: number
}

/** The name of a probe that a speaker can run. */
export type ProbeName = keyof ObservationByProbe

/** The data that a diagnostic probe collected, or the error that prevented it from running. */
export type ProbeResult<Observation> = { readonly observation: Observation } | { readonly error: ProbeError }

/** The error that kept a diagnostic probe from producing a result. */
export interface ProbeError {
  readonly reason: ProbeErrorReason
  /** A description for users, without a final period. */
  readonly message: string
}

/** The reason why a diagnostic probe produced no result. */
export type ProbeErrorReason =
  /** The probe does not apply to this Service or node. */
  | "not-applicable"
  /** The node lacks something that the probe needs, such as a source address or the BGP peer's address. */
  | "not-known"
  /** The kernel denied access. */
  | "not-permitted"
  /** The probe timed out or had an internal error. */
  | "failed"
  /** The node has no route to the probe's target. */
  | "no-route"
  /** The next hop does not answer ARP or NDP. */
  | "no-neighbor"

/** Maps the name of each diagnostic probe to the type of the data that it collects. */
export interface ObservationByProbe {
  /** The settings and neighbor cache entries of the interfaces that may carry the Service's traffic. */
  readonly interfaces: NodeLinkLayerState
  /** The hosts that answer ARP or NDP for the Service's addresses. */
  readonly answerers: readonly ResolutionObservation[]
  /** The ARP and NDP request counters of the announcing node. */
  readonly receivedRequests: readonly RequestCounters[]
  /** The hosts that recently resolved the Service's addresses. Only the announcing node records them. */
  readonly clients: readonly ObservedClient[]
  /** Whether the Service's ports respond on each host that answers ARP or NDP for the Service. */
  readonly ingress: readonly PortProbeResult[]
  /** Whether the Service's ports respond on a node that announces the Service by BGP. This probe bypasses the router. */
  readonly nextHop: readonly PortProbeResult[]
  /** The results of probing the Service's ports through each BGP peer. */
  readonly routers: readonly RouterObservation[]
  /** For each client prefix, how this node routes replies and whether `rp_filter` accepts the client's packets. */
  readonly returnPath: ReturnPathObservation
  /** Whether the Service's endpoints accept connections from this node. */
  readonly endpoints: EndpointsObservation
  /** The state of the node's BGP sessions, with the results of test connections to the peers whose session is down. */
  readonly sessions: BgpSessionsProbeResult
  /** Starts to record the TCP handshakes with the Service's addresses. The result is the ID of this watch. */
  readonly watch: string
  /** Ends a watch, and gives what it has recorded. */
  readonly handshakes: HandshakesObservation
}

export interface HandshakesObservation {
  readonly handshakes: readonly ObservedHandshake[]
  /** The number of packets that were not recorded, because there were more than the limit or the speaker fell behind. */
  readonly omitted: number
}

/** A SYN or an empty datagram for a Service's address and port that arrived on a node. */
export interface ObservedHandshake extends ServicePort {
  readonly address: string
  readonly source: string
  readonly sourcePort: number
  /** True if the source port is one of those that speakers probe from. */
  readonly fromProbePort: boolean
  readonly interface: string
  /** How often the SYN or datagram arrived. A client repeats it while it gets no reply. */
  readonly syns: number
  /** The first SYN-ACK (`accepted`) or RST that left the node. */
  readonly reply?: { readonly interface: string; readonly accepted: boolean }
  /** True if a FIN or RST of either side followed, which shows that more than the SYN has arrived. */
  readonly closed?: boolean
  /** True if the server repeated its SYN-ACK, after any first FIN or RST. It then still waits for the client's ACK. */
  readonly waiting?: boolean
}

/** A node's network interfaces and neighbor entries, as reported by the `interfaces` probe. */
export interface NodeLinkLayerState {
  /**
   * The node's interfaces that may carry the Service's traffic. An interface is listed if it can answer ARP or NDP, is
   * in the subnet of a Service address, or is named in the Service's L2Advertisements.
   */
  readonly interfaces: readonly ObservedInterface[]
  /** The ARP and NDP neighbor cache entries of the interfaces in `interfaces`. At most 1,000 are listed. */
  readonly neighbors: readonly ObservedNeighbor[]
}

/** The state and settings of one network interface of a node. */
export interface ObservedInterface {
  readonly name: string
  /** The interface's MAC. It is empty if there is none, as on `lo`. */
  readonly mac: string
  /** True if the interface is administratively up and has a carrier. */
  readonly up: boolean
  /** True if the speaker can answer ARP or NDP on the interface. */
  readonly canAnnounce: boolean
  /** Why the speaker cannot answer ARP or NDP on the interface. If several reasons apply, this is the first one checked. */
  readonly restriction?:
    | "excluded"
    | "down"
    | "has-master"
    | "no-arp"
    | "foreign-mac"
    | "no-broadcast"
    | "no-link-local"
  /** The bridge, bond or VRF that the interface is a port of. */
  readonly master?: string
  /** The interface's addresses with their prefix length, such as `192.0.2.12/24`. At most 32 are listed. */
  readonly addresses: readonly string[]
  /** The Service addresses that are assigned to the interface. */
  readonly serviceAddresses: readonly string[]
  /** The effective `arp_ignore`. Like the next two sysctls, it is the maximum of `conf.all` and the interface's value. */
  readonly arpIgnore: number
  readonly arpAnnounce: number
  readonly rpFilter: number
  /** True if `proxy_arp` is on for this interface or for all. */
  readonly proxyArp: boolean
}

/** An entry of the kernel's ARP or NDP cache. */
export interface ObservedNeighbor {
  readonly address: string
  readonly interface: string
  /** The neighbor's MAC. It is empty if the entry is unresolved. */
  readonly mac: string
  readonly state: "reachable" | "stale" | "delay" | "probe" | "incomplete" | "failed" | "permanent" | "noarp"
}

/** The result of resolving one Service address on one interface. */
export interface ResolutionObservation {
  readonly address: string
  readonly interface: string
  /** The MAC of the probing interface. */
  readonly ownMac: string
  /** True if the probing interface has an address in the subnet of the Service address. */
  readonly isInSubnet: boolean
  /** The broadcast ARP or multicast NDP requests for the address, and their replies, including those of ARP proxies. */
  readonly byBroadcast: ArpNdpProbeOutcome
  /**
   * The result of a unicast ARP or NDP request to the announcing node.
   * The request is sent only if `byBroadcast` has no replies and the node's MAC address is known.
   */
  readonly byUnicast?: ArpNdpProbeOutcome
  /**
   * The result of a control test: an ARP or NDP request for the announcing node's own IP.
   * Sent only if that IP is on-link and the Service address got no reply.
   */
  readonly forNodeAddress?: ArpNdpProbeOutcome & { readonly address: string }
}

/** The result of one attempt to resolve an address by ARP or NDP: the number of requests sent, and the replies. */
export interface ArpNdpProbeOutcome {
  readonly requestsSent: number
  /** The ARP replies or Neighbor Advertisements, in order of arrival. */
  readonly replies: readonly ObservedReply[]
}

/** An ARP reply or a Neighbor Advertisement. */
export interface ObservedReply {
  readonly mac: string
  /** The node that has this MAC, if gossip knows it. */
  readonly node?: string
  /** The time between the request and this reply. */
  readonly afterMs: number
}

/** The numbers of ARP or NDP requests and replies for one Service address since the layer 2 thread started. */
export interface RequestCounters {
  readonly address: string
  readonly requestsReceived: number
  readonly repliesSent: number
  /** Counts the ARP and NDP probes (`troupe diagnose`) that this node received from other speakers, by sender and interface. */
  readonly probes: readonly ProbeCounters[]
}

/** How many ARP or NDP requests the announcing node received from one probing node on one interface, and how many it answered. */
interface ProbeCounters {
  /** The MAC of the probing node. */
  readonly mac: string
  readonly interface: string
  readonly byBroadcast: number
  readonly unicastToThisNode: number
  readonly repliesSent: number
  readonly lastAgoMs: number
}

/** A host that sent an ARP or NDP request for a Service address. It may be a router. */
export interface ObservedClient {
  /** The Service address. */
  readonly address: string
  readonly client: string
  readonly lastAgoMs: number
}

/** The result of one connection attempt. */
export interface ConnectionAttempt {
  readonly outcome:
    | "accepted"
    | "refused"
    /** No response arrived before the timeout. */
    | "silent"
    /** An ICMP error was received. */
    | "unreachable"
  /** The time from sending the probe until its response arrived or it timed out. */
  readonly afterMs: number
  /** The sender and meaning of the ICMP error. */
  readonly unreachable?: { readonly by: string; readonly reason: string }
}

/** The result of probing one Service port with a SYN or an empty UDP datagram. No TCP connection is completed. */
export interface PortProbeResult extends Omit<ConnectionAttempt, "outcome">, ServicePort {
  readonly address: string
  readonly source?: string
  readonly interface: string
  readonly mac: string
  /** The result of the port probe. */
  readonly outcome:
    | ConnectionAttempt["outcome"]
    /** The test packet was routed back to the node that sent it, so no reply is possible. */
    | "looped-back"
    /** No test packet was sent, because the interface has no source address of the right IP family. */
    | "no-source"
  /** The Maximum Segment Size that the server announced. */
  readonly mss?: number
  /** The size of an IP packet that the path loses, although it passes small ones. Only one open port of a path is tested. */
  readonly lostBytes?: number
  /** How many of several SYNs failed, this one included. Set for one open and one failed port, if there are several endpoints. */
  readonly sample?: { readonly sent: number; readonly failed: number }
}

/** A port probe that was sent through a router that has a BGP session with this node. */
export interface RouterObservation extends PortProbeResult {
  /** The name of the BGPPeer. */
  readonly peer: string
  readonly router: string
}

/** A node's routes back to clients and its `rp_filter` drops, as reported by the `returnPath` probe. */
export interface ReturnPathObservation {
  /** One entry for each interface on which the Service's traffic can arrive. */
  readonly arriving: readonly IngressInterface[]
  /** Packets that this node dropped because of `rp_filter`, since it started (TcpExtIPReversePathFilter). */
  readonly reversePathDrops: number
  /** The number of packets that `rp_filter` dropped while `troupe diagnose` was checking the return path. */
  readonly reversePathDropsNow: number
}

/** An interface on which client traffic can arrive, with the return route for each source prefix. */
export interface IngressInterface {
  readonly interface: string
  readonly rpFilter: number
  /** True if the interface has no IPv4 address. */
  readonly isUnnumbered?: true
  /** The node's routes back to IPv4 clients, longest prefix first. Redundant prefixes are left out. */
  readonly sources: readonly SourceRoute[]
  /**
   * The number of the node's routes that the return path probe left out, because it lists only a limited number.
   * The probe reads only part of a very large routing table, so the true number can be higher.
   */
  readonly omittedSources: number
}

/** A node's route back to the clients in one prefix, and whether their packets pass the node's reverse path filter. */
export interface SourceRoute {
  /**
   * A destination prefix from the node's routing table.
   * `0.0.0.0/0` covers the clients that match no more specific route.
   */
  readonly prefix: string
  /** True if packets from this prefix pass the reverse path filter of the interface. */
  readonly accepted: boolean
  /** The interface through which the node sends replies to this prefix. Absent if the node has no route to the prefix. */
  readonly returnInterface?: string
  readonly gateway?: string
}

/** The results of TCP connections from one node to a Service's endpoints, as reported by the `endpoints` probe. */
export interface EndpointsObservation {
  readonly endpoints: readonly ObservedEndpoint[]
  /** The number of endpoint ports that were not probed, because there are more than the limit. */
  readonly omitted: number
}

/** The result of connecting to one TCP port of an endpoint. */
export interface ObservedEndpoint extends ConnectionAttempt {
  readonly address: string
  readonly port: number
  readonly node?: string
  /** The ready condition from the EndpointSlice. */
  readonly ready: boolean
}

/** The state of a speaker's BGP sessions, as reported by the `sessions` probe. */
export interface BgpSessionsProbeResult {
  readonly sessions: readonly ObservedBgpSession[]
}

/** The state of one BGP session of a speaker. */
export interface ObservedBgpSession {
  /** The name of the BGPPeer. */
  readonly peer: string
  readonly address: string
  readonly port: number
  readonly state: "idle" | "connect" | "active" | "open-sent" | "open-confirm" | "established"
  /** The time of the last change of `state`, in Unix milliseconds. */
  readonly sinceMs: number
  /** When the BGP session was last lost, in Unix milliseconds. */
  readonly lostMs?: number
  /** When the session's password last changed, in Unix milliseconds. */
  readonly passwordChangedMs?: number
  /** The authentication of TCP segments: none, or TCP MD5 (RFC 2385). */
  readonly authentication: "none" | "md5"
  readonly vrf?: string
  readonly lastError?: string
  readonly failure?: SessionFailure
  /** The results of test connections to the peer. They are present only while the session is down. */
  readonly attempts?: BgpPortProbeResults
}

/**
 * The results of half-open TCP test connections to a BGP peer, without TCP MD5. The peer's BGP process does not see
 * these connections.
 */
export interface BgpPortProbeResults {
  /** The result of connecting from the node's address to the peer's BGP port, without TCP MD5. */
  readonly unsigned: ProbeResult<ConnectionAttempt>
  /**
   * The result of connecting to the peer's BGP port from another address of this node.
   * It shows how the peer treats a source that is not a configured BGP neighbor.
   */
  readonly fromOtherAddress: ProbeResult<ConnectionAttempt & { readonly from: string }>
  /** The result of connecting to a closed port of the peer. It shows whether the peer is reachable at all. */
  readonly toClosedPort: ProbeResult<ConnectionAttempt & { readonly port: number }>
}
