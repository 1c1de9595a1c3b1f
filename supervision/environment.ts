import type { Clock } from "../common/clock.ts"
import type {
  CancelFunction,
  DatagramSocketApi,
  InterfaceAddress,
  IpAndPort,
  HostNetworkConfigReader,
  KernelRoutingApi,
  NetworkError,
  NetworkResult,
  PacketSocketApi,
} from "../common/host-network.ts"
import type { PassTableOpener } from "../common/pass-table.ts"

/**
 * An actor's only access to time, random numbers and the network. `real-environment.ts` uses the operating system. The
 * simulator uses virtual time and a seed.
 */
export interface Environment {
  readonly clock: Clock
  readonly timers: Timers
  /** Schedules a callback for the next iteration of the event loop, like `setImmediate`. */
  immediate(run: () => void): CancelFunction
  readonly random: Random
  readonly network: SocketApi
  readonly packets: PacketSocketApi
  readonly datagrams: DatagramSocketApi
  /** Access to the kernel's routes and policy rules. Absent in threads that do not manage them. */
  readonly routing?: KernelRoutingApi
  /** The nftables tables of connection draining. Absent in threads that do not manage them. */
  readonly openPassTable?: PassTableOpener
  /** Read-only access to the host's network configuration. Absent in threads that do not inspect it. */
  readonly host?: HostNetworkConfigReader
  /** Requests or releases real-time priority for this thread. Absent if unsupported. */
  readonly realTime?: (isEnabled: boolean) => void
  /**
   * If true, each actor that has work to do is scheduled as a separate task. The simulator sets this, so that its random seed
   * determines the order in which actors run.
   */
  readonly shouldInterleave?: boolean
}

interface Timers {
  /** Calls `run` after the delay. As an optimization, `run` may return `"settled"` if it started no asynchronous work. */
  after(delayMs: number, run: () => unknown): CancelFunction
}

/** The source of random numbers. It is seeded in simulations. */
export interface Random {
  /** Returns a uniformly distributed integer from 0 to 2³²−1. */
  u32(): number
  bytes(length: number): Uint8Array
}

/** UDP and TCP sockets. */
export interface SocketApi {
  /** `ttl` is the TTL or hop limit of outgoing datagrams. Default: the kernel's. */
  openUdp(at: IpAndPort & { readonly ttl?: number }, on: UdpHandlers): Promise<NetworkResult<BoundUdpSocket>>
  listenTcp(at: TcpListenOptions, on: ListenHandlers): Promise<NetworkResult<TcpListener>>
  /** Starts to connect and returns immediately. `on.opened` reports success. `on.closed` is always called exactly once. */
  connectTcp(to: TcpTarget, on: TcpHandlers): TcpConnection
  /** True if `connectTcp` supports TCP MD5 signatures (RFC 2385). */
  readonly supportsTcpMd5?: boolean
  /** True if `connectTcp` supports `device`, `ttl`, `minimumTtl`, `userTimeoutMs` and `unnumbered`. */
  readonly supportsTcpRouting?: boolean
  /**
   * Sends an ICMPv6 message to ff02::1 from the device's link-local address, with hop limit 255. The kernel adds the
   * checksum. Absent if unsupported.
   */
  readonly sendToAllNodes?: (device: string, message: Uint8Array) => NetworkResult<void>
  /** True if `listenTcp` supports socket options and per-peer TCP MD5 keys. */
  readonly supportsTcpListening?: boolean
  /** Returns the ifindex of a device, or 0 if it does not exist. Absent where sockets cannot be bound to devices. */
  readonly interfaceIndex?: (device: string) => number
  /** Lists this host's addresses in the kernel's order, or only those of one interface. Absent if unsupported. */
  readonly listAddresses?: (index?: number) => NetworkResult<readonly InterfaceAddress[]>
}

/** Callbacks for a `BoundUdpSocket`. */
export interface UdpHandlers {
  /** Called for each datagram. The handler may keep `bytes`. */
  datagram(bytes: Uint8Array, from: IpAndPort): void
  error(error: NetworkError): void
}
/** A bound UDP socket. */
export interface BoundUdpSocket {
  readonly local: IpAndPort
  /** Sends a datagram. Never throws; failures go to `on.error`. */
  send(bytes: Uint8Array, to: IpAndPort): void
  close(): void
}

/** The address and socket options of a TCP listener. */
export interface TcpListenOptions extends IpAndPort {
  /** If set, the listener has IPV6_V6ONLY, so that another listener can use the port for IPv4. */
  readonly onlyIpv6?: true
  /** Binds the listener to this interface or VRF. */
  readonly device?: string
  /** The TTL or hop limit of outgoing segments, including the SYN-ACK. */
  readonly ttl?: number
  /** As in `TcpTarget`, for accepted connections. */
  readonly userTimeoutMs?: number
}
/** Callbacks for a TCP listener. `connection` is called for each accepted connection. */
export interface ListenHandlers {
  connection(connection: TcpConnection): TcpHandlers
  error(error: NetworkError): void
}
/** A listening TCP socket. */
export interface TcpListener {
  readonly local: IpAndPort
  /** Sets the TCP MD5 key for new connections from `peer`. Undefined removes the key. Absent if keys are unsupported. */
  readonly setKey?: (peer: string, password: string | undefined) => NetworkResult<void>
  /** Stops listening. Established connections stay open. */
  close(): void
}

/** The destination and socket options of an outgoing TCP connection. */
export interface TcpTarget extends IpAndPort {
  readonly timeoutMs: number
  readonly sourceAddress?: string
  /** The TCP MD5 password (RFC 2385). It requires `SocketApi.supportsTcpMd5`, and must not appear in logs or errors. */
  readonly md5Password?: string
  /** True for BGP unnumbered: the socket ignores the given address, and connects to the router found on the interface. */
  readonly unnumbered?: boolean
  /** Binds the socket to this interface or VRF. It is also the zone of a link-local address. */
  readonly device?: string
  /** The outgoing TTL or hop limit, from 1 to 255. Default: the kernel's. */
  readonly ttl?: number
  /** The lowest accepted TTL or hop limit. The kernel drops segments with a lower one (GTSM, RFC 5082). */
  readonly minimumTtl?: number
  /** The connection fails with ETIMEDOUT if the peer takes none of the waiting data for this long (TCP_USER_TIMEOUT). */
  readonly userTimeoutMs?: number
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
/** A TCP connection, as seen from the local host. */
export interface TcpConnection {
  /** The local address and port. Undefined until the connection is established. */
  readonly local: IpAndPort | undefined
  /** The interface's name, if the local address is link-local. Available once `local` has been read. */
  readonly zone?: string | undefined
  /** The peer's address and port. For an unnumbered BGP peer, the address is that of the router discovered on the interface. */
  readonly remote: IpAndPort
  /** Queues the bytes. Returns false if the caller should wait for `drained`. */
  send(bytes: Uint8Array): boolean
  /** Sends the queued bytes, and then closes the sending side of the TCP connection (FIN). */
  end(): void
  /** Closes both directions immediately. */
  destroy(): void
  /** Stops reading until `resume`, which applies backpressure to the peer. Absent if unsupported. */
  pause?(): void
  resume?(): void
  /** From now on, makes the kernel drop TCP segments whose TTL or hop limit is below `minimumTtl`. Absent if unsupported. */
  readonly setMinimumTtl?: (minimumTtl: number) => NetworkResult<void>
  /** Absent if unsupported. */
  readonly retransmits?: TcpRetransmits
}
/** Access to the kernel's retransmissions on one connection. */
export interface TcpRetransmits {
  /** Shortens the pauses between retransmissions, as far as the kernel can. */
  hasten(maxPauseMs: number): void
  /** Returns the time since the peer's last acknowledgment, or 0 if it owes none. */
  readUnackedMs(): number
}
