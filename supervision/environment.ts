import type { Result } from "../common/result.ts"

/**
 * An actor's only access to time, random numbers and the network. `real-environment.ts` uses the operating system. The
 * simulator uses virtual time and a seed.
 */
export interface ActorEnvironment {
  readonly clock: Clock
  readonly timers: Timers
  /** Schedules a callback for the next iteration of the event loop, like `setImmediate`. */
  immediate(run: () => void): CancelFunction
  readonly random: RandomNumberSource
  readonly network: SocketApi
  readonly packets: PacketSocketApi
  readonly datagrams: DatagramSocketApi
  /** Access to the kernel's routes and policy rules. Absent in threads that do not manage them. */
  readonly routing?: KernelRoutingApi
  /** Read-only access to the host's network configuration. Absent in threads that do not inspect it. */
  readonly host?: HostNetworkReader
  /** Requests or releases real-time priority for this thread. Absent if unsupported. */
  readonly realTime?: (isEnabled: boolean) => void
  /**
   * If true, each actor that has work to do is scheduled as a separate task. The simulator sets this, so that its random seed
   * determines the order in which actors run.
   */
  readonly shouldInterleave?: boolean
}

/** Cancels a timer, watch or subscription. */
export type CancelFunction = () => void

interface Clock {
  /** Returns monotonic time in fractional milliseconds, from an arbitrary origin. */
  monotonicMs(): number
  /** Returns Unix time in milliseconds. Use it for timestamps, never for durations. */
  wallMs(): number
}

interface Timers {
  /**
   * Calls `run` after the delay. `run` may return `"settled"` to declare that it started no asynchronous work. Threads that use
   * the custom event loop in `io/poll-loop.ts` then save time by not running Node's event loop afterwards.
   */
  after(delayMs: number, run: () => unknown): CancelFunction
}

/** The source of random numbers. It is seeded in simulations. */
export interface RandomNumberSource {
  /** Returns a uniformly distributed integer from 0 to 2³²−1. */
  u32(): number
  bytes(length: number): Uint8Array
}

/** An IP address and a port. */
export interface Endpoint {
  /** The IPv4 or IPv6 address, as text. */
  readonly address: string
  readonly port: number
}

/** A socket error. `code` is the errno name, such as `ECONNREFUSED`. */
export interface NetworkError {
  readonly code: string
  readonly message: string
}

type Outcome<T> = Result<T, NetworkError>

/** UDP and TCP sockets. */
export interface SocketApi {
  openUdp(at: Endpoint, on: UdpHandlers): Promise<Outcome<BoundUdpSocket>>
  listenTcp(at: TcpListenOptions, on: TcpListenerHandlers): Promise<Outcome<TcpListener>>
  /** Starts to connect and returns immediately. `on.opened` reports success. `on.closed` is always called exactly once. */
  connectTcp(to: TcpConnectOptions, on: TcpHandlers): TcpConnection
  /** True if `connectTcp` supports TCP MD5 signatures (RFC 2385). */
  readonly supportsTcpMd5?: boolean
  /** True if `connectTcp` supports TCP-AO (RFC 5925). */
  readonly supportsTcpAo?: boolean
  /** True if `connectTcp` supports `device`, `ttl` and `minimumTtl`. */
  readonly supportsTcpRouting?: boolean
  /**
   * Sends an ICMPv6 message to ff02::1 from the device's link-local address, with hop limit 255. The kernel adds the
   * checksum. Absent if unsupported.
   */
  readonly sendToAllNodes?: (device: string, message: Uint8Array) => Outcome<void>
  /** True if `listenTcp` supports socket options and per-peer keys. */
  readonly supportsTcpListening?: boolean
  /** Returns the ifindex of a device, or 0 if it does not exist. Absent where sockets cannot be bound to devices. */
  readonly interfaceIndex?: (device: string) => number
}

export interface UdpHandlers {
  /** Called for each datagram. The handler may keep `bytes`. */
  datagram(bytes: Uint8Array, from: Endpoint): void
  error(error: NetworkError): void
}
/** A bound UDP socket. */
export interface BoundUdpSocket {
  readonly local: Endpoint
  /** Sends a datagram. Never throws; failures go to `on.error`. */
  send(bytes: Uint8Array, to: Endpoint): void
  close(): void
}

/** The address and socket options of a TCP listener. */
export interface TcpListenOptions extends Endpoint {
  /** If set, the listener has IPV6_V6ONLY, so that another listener can use the port for IPv4. */
  readonly onlyIpv6?: true
  /** Binds the listener to this interface or VRF. */
  readonly device?: string
  /** The TTL or hop limit of outgoing segments, including the SYN-ACK. */
  readonly ttl?: number
}
export interface TcpListenerHandlers {
  connection(connection: TcpConnection): TcpHandlers
  error(error: NetworkError): void
}
/** A listening TCP socket. */
export interface TcpListener {
  readonly local: Endpoint
  /** Sets the key for future connections from `peer`. An empty object removes it. Absent if unsupported. */
  readonly setKey?: (peer: string, key: TcpAuthenticationKey) => Outcome<void>
  /** Stops listening. Established connections stay open. */
  close(): void
}
/** Either a TCP MD5 password or a TCP-AO key. It must not appear in logs or errors. */
export interface TcpAuthenticationKey {
  readonly md5Password?: string
  readonly authentication?: TcpAoMasterKeyTuple
}

/** The destination and socket options of an outgoing TCP connection. */
export interface TcpConnectOptions extends Endpoint {
  readonly timeoutMs: number
  readonly sourceAddress?: string
  /** The TCP MD5 password (RFC 2385). It requires `SocketApi.supportsTcpMd5`, and must not appear in logs or errors. */
  readonly md5Password?: string
  /** The TCP-AO key (RFC 5925). It requires `SocketApi.supportsTcpAo`, and must not appear in logs or errors. */
  readonly authentication?: TcpAoMasterKeyTuple
  /**
   * True for BGP unnumbered: the socket connects to the router that is discovered on the interface `device`, and `address`
   * only names the peer. Requires `supportsTcpRouting`.
   */
  readonly unnumbered?: boolean
  /** Binds the socket to this interface or VRF. It is also the zone of a link-local address. */
  readonly device?: string
  /** The outgoing TTL or hop limit, from 1 to 255. Default: the kernel's. */
  readonly ttl?: number
  /** The lowest accepted TTL or hop limit. The kernel drops segments with a lower one (GTSM, RFC 5082). */
  readonly minimumTtl?: number
}
/** A Master Key Tuple of TCP-AO (RFC 5925 §3.1). It is used for the whole connection. */
export interface TcpAoMasterKeyTuple {
  /** The master key, at most 80 bytes in UTF-8. */
  readonly key: string
  readonly algorithm: "hmac-sha-1-96" | "aes-128-cmac-96"
  /** The KeyID of sent segments. KeyIDs range from 0 to 255. */
  readonly sendId: number
  readonly receiveId: number
}
/** Callbacks for the events of a TCP connection. */
export interface TcpHandlers {
  opened(): void
  data(bytes: Uint8Array): void
  /** Called when the send buffer has drained after `send` returned false. */
  drained?(): void
  /** Called when the peer has finished sending (FIN). Without this handler, the local side of the connection is closed too. */
  ended?(): void
  /** Called once when the connection has closed. `error` is absent after an orderly close. */
  closed(error?: NetworkError): void
}
/** One end of a TCP connection. */
export interface TcpConnection {
  /** The local address and port. Undefined until the connection is established. */
  readonly local: Endpoint | undefined
  /** All addresses of the interface that has the local address. Available once the connection is established. */
  readonly interfaceAddresses?: readonly string[]
  /** The peer's address and port. For an unnumbered target, this is the discovered router. */
  readonly remote: Endpoint
  /** Queues the bytes. Returns false if the caller should wait for `drained`. */
  send(bytes: Uint8Array): boolean
  /** Sends the queued bytes, and then closes the sending side of the TCP connection (FIN). */
  end(): void
  /** Closes both directions immediately. */
  destroy(): void
  /** Stops reading until `resume`, which applies backpressure to the peer. Absent if unsupported. */
  pause?(): void
  resume?(): void
  /** Makes the kernel drop later segments with a lower TTL or hop limit. Absent if unsupported. */
  readonly setMinimumTtl?: (minimumTtl: number) => Outcome<void>
}

/** Lists network interfaces and opens packet sockets on them. */
export interface PacketSocketApi {
  /**
   * Lists the network interfaces. After `watchInterfaces`, pass `cached` to read only the interfaces that have changed. For
   * the other interfaces, the same objects as before are returned.
   */
  interfaces(source?: "cached"): Outcome<readonly NetworkInterface[]>
  /** Calls `changed` after any change of links or addresses. The caller should then read `interfaces` again. */
  watchInterfaces(changed: () => void): Outcome<CancelFunction>
  open(at: PacketFilter, on: PacketSocketHandlers): Outcome<PacketSocket>
  /** Opens a socket for `troupe capture`, which sees received and sent frames. Absent if unsupported. */
  readonly capture?: (at: PacketCaptureFilter, on: PacketSocketHandlers) => Outcome<PacketSocket>
}

/** Selects the packets to capture: this speaker's gossip, and the ARP, NDP, BGP and BFD packets that concern `address`. */
export interface PacketCaptureFilter {
  readonly interfaceIndex: number
  /** The IPv4 or IPv6 address whose packets are captured, as text. */
  readonly address: string
  /** The address and port on which this speaker listens for gossip. Undefined if gossip is off. */
  readonly gossip: Endpoint | undefined
}

/** A network interface with its addresses. Its flags are named after the kernel's `IFF_*` and `IFA_F_*` flags. */
export interface NetworkInterface {
  readonly name: string
  readonly index: number
  /** The interface's MAC: six bytes, or empty if the link has none. */
  readonly mac: Uint8Array
  /** True if the interface is administratively up and has carrier. */
  readonly up: boolean
  readonly broadcast: boolean
  /** True if the link does not use ARP (IFF_NOARP). */
  readonly noArp: boolean
  readonly loopback: boolean
  /** True for a member of a bridge, bond, team or VRF. */
  readonly hasMaster: boolean
  /** The interface index of the bridge, bond, team or VRF that this interface is a member of. */
  readonly masterIndex?: number
  readonly addresses: readonly {
    readonly address: string
    readonly prefixLength: number
    readonly tentative: boolean
  }[]
}

/** Selects the frames that a packet socket receives. The kernel drops all others. */
export interface PacketFilter {
  readonly interfaceIndex: number
  /**
   * The kind of frames to receive:
   * - `arp`: ARP requests.
   * - `arp-claim`: ARP replies and gratuitous ARP requests.
   * - `bfd`: single-hop BFD control and echo packets over IPv4.
   * - `connection`: ICMP errors, and TCP on the ports 61440 to 61503, which diagnostic probes use.
   */
  readonly frames:
    | "arp"
    | "arp-claim"
    | "neighbor-solicitation"
    | "neighbor-advertisement"
    | "heartbeat"
    | "bfd"
    | "connection"
    | "connection-ipv6"
  /** The receive mode that the interface is put into while the socket is open. */
  readonly receive?: "all-multicast" | "promiscuous"
}
/** Callbacks for a packet socket. */
export interface PacketSocketHandlers {
  /** Called for each received frame. `bytes` is valid only during the call. Copy it to keep it. */
  frame(bytes: Uint8Array): void
  /** Called when the socket's receive queue is empty. During a flood, it is also called every few hundred frames. */
  allRead?(): void
  /** Reports `ENETDOWN` while the link is down, and `ENODEV` when the interface is deleted, which also closes the socket. */
  error(error: NetworkError): void
}
/** A socket for raw Ethernet frames on one interface. */
export interface PacketSocket {
  send(frame: Uint8Array): Outcome<void>
  /** Joins an Ethernet multicast group, such as `33:33:…`. `mac` has six bytes. */
  joinGroup(mac: Uint8Array): Outcome<void>
  leaveGroup(mac: Uint8Array): void
  close(): void
}

/** Opens UDP sockets that report the TTL and interface of each datagram, as BFD requires. */
export interface DatagramSocketApi {
  open(at: DatagramBindOptions, on: DatagramHandlers): Outcome<DatagramSocket>
}
/** The local address and options of a `DatagramSocket`. */
export interface DatagramBindOptions extends Endpoint {
  /** The outgoing TTL or hop limit, from 1 to 255. */
  readonly ttl: number
  /** Binds the socket to this interface or VRF. */
  readonly interface?: string
  /** Sets SO_REUSEADDR, so that sockets on other interfaces can use the same port. */
  readonly shared?: true
}
export interface DatagramHandlers {
  /** Called for each received datagram. `bytes` is valid only during the call. Copy it to keep it. */
  datagram(bytes: Uint8Array, from: Endpoint, arrival: DatagramMetadata): void
  error(error: NetworkError): void
}
/** The ancillary data of a received datagram. */
export interface DatagramMetadata {
  /** The destination address of the datagram. */
  readonly to: string
  /** The TTL or hop limit with which the datagram arrived. */
  readonly ttl: number
  readonly interfaceIndex: number
}
/** A UDP socket that was opened with `DatagramSocketApi`. */
export interface DatagramSocket {
  /** Sends a datagram. `scopeId` is the index of the interface through which a link-local IPv6 address is reached. */
  send(bytes: Uint8Array, to: Endpoint, scopeId?: number): Outcome<void>
  close(): void
}

/**
 * Manages kernel routes and policy rules. Troupe marks its entries with its own routing protocol number, so that it can find them
 * again after a crash.
 */
export interface KernelRoutingApi {
  /** Lists Troupe's routes and rules of both address families. */
  listOwned(): Outcome<{ readonly routes: readonly KernelRoute[]; readonly rules: readonly KernelRoutingRule[] }>
  /** Applies the changes in order and returns one result for each. The changes are idempotent. */
  apply(changes: readonly RoutingChange[]): readonly Outcome<void>[]
  /** Looks up the route to an address, like `ip route get`. Fails for a local address. */
  reach(address: string, device?: string): Outcome<{ readonly interfaceIndex: number; readonly gateway?: string }>
}
/** A route in a kernel routing table. */
export interface KernelRoute {
  readonly table: number
  /** The destination prefix, in canonical CIDR notation. */
  readonly prefix: string
  readonly metric: number
  /** One next hop, or several for ECMP. An IPv4 route may have an IPv6 gateway. */
  readonly nextHops: readonly { readonly gateway: string; readonly interfaceIndex: number }[]
}
/** A policy rule that selects a table by source prefix. Rules with a lower `priority` are evaluated first. */
export interface KernelRoutingRule {
  readonly from: string
  readonly table: number
  readonly priority: number
  /** The prefix length up to which the rule ignores routes. With 0, it ignores only the default route. */
  readonly suppressPrefixLength?: number
}
/** One change to the kernel's routes or policy rules. */
export type RoutingChange =
  /** Adds a route, and replaces any with the same table, prefix and metric. */
  | { readonly kind: "set-route"; readonly route: KernelRoute }
  | { readonly kind: "remove-route"; readonly route: KernelRoute }
  | { readonly kind: "set-rule"; readonly rule: KernelRoutingRule }
  | { readonly kind: "remove-rule"; readonly rule: KernelRoutingRule }

/** Read-only access to the host's network configuration. */
export interface HostNetworkReader {
  /** Returns the effective IPv4 sysctls of an interface, including `conf.all`. */
  settings(interfaceName: string): Outcome<{
    readonly arpIgnore: number
    readonly arpAnnounce: number
    readonly rpFilter: number
    readonly proxyArp: boolean
  }>
  /** Lists entries of the ARP and NDP tables. */
  neighbors(limit: number): Outcome<readonly NeighborTableEntry[]>
  /** Lists IPv4 unicast routes of all tables. */
  listRoutes(limit: number): Outcome<readonly HostRoutingTableEntry[]>
  /** Returns true if a packet from `from` to the local address `to` passes the interface's reverse path filter (rp_filter). */
  accepts(from: string, to: string, interfaceIndex: number): Outcome<boolean>
  /** Looks up the route to an address, like `ip route get`. Fails for a local address. */
  reach(address: string, vrf?: string): ReturnType<KernelRoutingApi["reach"]>
  /** Returns the kernel's `TcpExt` counters by name. */
  tcpCounters(): ReadonlyMap<string, number>
}
/** An entry of the kernel's ARP or NDP table. */
interface NeighborTableEntry {
  readonly address: string
  readonly interfaceIndex: number
  /** The neighbor's MAC: six bytes, or empty if the entry is unresolved. */
  readonly mac: Uint8Array
  readonly state: "incomplete" | "reachable" | "stale" | "delay" | "probe" | "failed" | "noarp" | "permanent"
}
/** A unicast route with its first next hop. */
export interface HostRoutingTableEntry {
  /** The destination prefix, in canonical CIDR notation. */
  readonly prefix: string
  readonly interfaceIndex: number
  /** The address of the next hop. Absent for a directly connected prefix. */
  readonly gateway?: string
}
