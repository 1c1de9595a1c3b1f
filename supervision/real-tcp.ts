import net from "node:net"
import type { IpAndPort, NetworkError } from "../common/host-network.ts"
import { toIpAndPort, toNetworkError, validateEndpoint, withoutZone } from "./real-udp.ts"
import type {
  ListenHandlers,
  SocketApi,
  TcpConnection,
  TcpHandlers,
  TcpListenOptions,
  TcpListener,
  TcpRetransmits,
  TcpTarget,
} from "./environment.ts"
import { err, ok, type Result } from "../common/result.ts"

/** A TCP socket that is ready to connect. Its socket options and source address are already set. */
interface PreparedTcp {
  readonly socket: net.Socket
  /** The IP address to connect to. Defaults to the `address` in `TcpTarget`. */
  readonly host?: string
  /** Returns the likely cause of a connection timeout, if one is known. */
  readonly explain?: () => string | undefined
  readonly getRetransmits?: (socket: net.Socket) => TcpRetransmits
}
export type TcpSocketFactory = (to: TcpTarget) => Result<PreparedTcp, NetworkError>

/** Creates a function that opens TCP connections with custom sockets, for options that Node.js lacks, such as TCP MD5. */
export const createTcpConnector =
  (prepare: TcpSocketFactory): SocketApi["connectTcp"] =>
  (to, callbacks) => {
    const validationError = validateEndpoint(to.unnumbered === true ? { address: "::", port: to.port } : to)
    const prepared = validationError === undefined ? prepare(to) : err(validationError)
    if (!prepared.ok) return startConnection({ socket: new net.Socket() }, to, callbacks, () => fail(prepared.error))
    const { socket, host = to.address } = prepared.value
    // With BGP unnumbered, `host` is the discovered router's address. A link-local one has the suffix `%interface`.
    const remote = { address: withoutZone(host), port: to.port }
    return startConnection(prepared.value, to, callbacks, () => connectSocket(socket, host, { port: to.port }), remote)
  }

/** Connects with Node's own sockets. Any option except the source address fails with ENOTSUP. */
export const connectTcp: SocketApi["connectTcp"] = (to, callbacks) => {
  const socket = new net.Socket({ allowHalfOpen: true })
  const source = to.sourceAddress === undefined ? {} : { localAddress: to.sourceAddress }
  return startConnection({ socket }, to, callbacks, () => {
    const validationError =
      validateEndpoint(to) ??
      rejectOptions(to.md5Password, to.device, to.ttl, to.minimumTtl, to.userTimeoutMs, to.unnumbered)
    if (validationError !== undefined) fail(validationError)
    connectSocket(socket, to.address, { port: to.port, autoSelectFamily: false, ...source })
  })
}

/** The part of a socket's private handle that passes an IPv6 address to libuv. */
interface TcpHandle {
  connect6: (request: unknown, address: string, port: number) => number
}

/**
 * Connects to an IP address, which may have a zone. Node takes `fe80::1%br_data` for a host name, because of the underscore,
 * and has no other way to name the interface. Such a zone therefore goes to libuv directly.
 * `test/integration/supervision/zones.test.ts` notices if Node's handle changes.
 */
function connectSocket(socket: net.Socket, host: string, options: net.TcpSocketConnectOpts): void {
  if (net.isIP(host) !== 0) return void socket.connect({ ...options, host })

  socket.once("connectionAttempt", () => {
    const { _handle: handle } = socket as unknown as { readonly _handle: TcpHandle }
    const connect6 = handle.connect6.bind(handle)
    handle.connect6 = (request, _address, port) => connect6(request, host, port)
  })
  socket.connect({ ...options, host: withoutZone(host) })
}

/** Returns ENOTSUP if any of the given TCP socket options is set, because Node.js sockets cannot set them. */
const rejectOptions = (...options: readonly unknown[]): NetworkError | undefined =>
  options.every((option) => option === undefined)
    ? undefined
    : {
        code: "ENOTSUP",
        message: "internal error: this thread cannot set TCP options such as MD5 signatures or the TTL",
      }

function fail({ message, code }: NetworkError): never {
  throw Object.assign(new Error(message), { code })
}

function startConnection(
  { socket, explain, getRetransmits }: PreparedTcp,
  to: TcpTarget,
  callbacks: TcpHandlers,
  connect: () => void,
  remote: IpAndPort = { address: to.address, port: to.port },
): TcpConnection {
  socket.setNoDelay(true)
  const connection = wrapSocket(socket, remote, getRetransmits && { retransmits: getRetransmits(socket) })
  const timeout = setTimeout(() => {
    const cause = explain?.()
    const silence = `no answer from ${to.address} port ${to.port} within ${to.timeoutMs} ms`
    const error = new Error(cause === undefined ? silence : `${silence}: ${cause}`)
    socket.destroy(Object.assign(error, { code: "ETIMEDOUT" }))
  }, to.timeoutMs)
  socket.once("connect", () => clearTimeout(timeout))
  socket.once("close", () => clearTimeout(timeout))
  forwardEvents(socket, callbacks)
  socket.once("connect", () => callbacks.opened())
  try {
    connect()
  } catch (error) {
    socket.destroy(error instanceof Error ? error : new Error(String(error)))
  }
  return connection
}

/** A listening TCP server, with functions that set socket options which Node does not support. */
interface PreparedListener {
  readonly server: net.Server
  readonly port: number
  readonly setKey: NonNullable<TcpListener["setKey"]>
  readonly setMinimumTtl: (socket: net.Socket, minimumTtl: number) => ReturnType<PreparedListener["setKey"]>
  readonly getRetransmits: (socket: net.Socket) => TcpRetransmits
}
type TcpServerFactory = (options: TcpListenOptions) => Promise<Result<PreparedListener, NetworkError>>

/** Creates a `listenTcp` function. `prepare` opens the listening socket, and can set options that Node.js does not support. */
export const createTcpListenFunction =
  (prepare: TcpServerFactory): SocketApi["listenTcp"] =>
  async (options, callbacks) => {
    const validationError = validateEndpoint(options)
    if (validationError !== undefined) return err(validationError)
    const prepared = await prepare(options)
    if (!prepared.ok) return prepared
    const { server, port, setKey, setMinimumTtl, getRetransmits } = prepared.value
    server.on("connection", (socket) =>
      acceptConnection(socket, callbacks, {
        setMinimumTtl: (minimumTtl) => setMinimumTtl(socket, minimumTtl),
        retransmits: getRetransmits(socket),
      }),
    )
    server.on("error", (error) => callbacks.error(toNetworkError(error)))
    return ok({ local: { address: options.address, port }, setKey, close: () => void server.close() })
  }

/** The parts of a connection that need socket options. */
type TcpExtras = Pick<TcpConnection, "setMinimumTtl" | "retransmits">

function acceptConnection(socket: net.Socket, callbacks: ListenHandlers, extras?: TcpExtras): void {
  const remote = toIpAndPort(socket.remoteAddress?.split("%")[0], socket.remotePort)
  // The peer has already disconnected.
  if (remote === undefined) return void socket.destroy()
  const connection = wrapSocket(socket, remote, extras)
  // Reading `local` caches the local address, which is no longer available once the socket has closed.
  void connection.local
  const handlers = callbacks.connection(connection)
  forwardEvents(socket, handlers)
  handlers.opened()
}

/** Linux's default limit. Other nodes' probes could fill Node's default of 511 within a minute while a speaker hangs. */
const backlog = 4096

/** Listens with Node's own sockets. Any socket option fails with ENOTSUP. */
export const listenTcp: SocketApi["listenTcp"] = (options, callbacks) =>
  new Promise((resolve) => {
    const validationError =
      validateEndpoint(options) ?? rejectOptions(options.onlyIpv6, options.device, options.ttl, options.userTimeoutMs)
    if (validationError !== undefined) return resolve(err(validationError))
    const server = net.createServer({ allowHalfOpen: true, noDelay: true }, (socket) =>
      acceptConnection(socket, callbacks),
    )
    let isOpen = false
    server.on("error", (error) => {
      if (isOpen) callbacks.error(toNetworkError(error))
      else resolve(err(toNetworkError(error)))
    })
    const onListening = () => {
      isOpen = true
      const local = server.address()
      if (local === null || typeof local === "string") throw new Error("the TCP listener has no local address")
      resolve(ok({ local: { address: local.address, port: local.port }, close: () => void server.close() }))
    }
    try {
      server.listen({ port: options.port, host: options.address, backlog }, onListening)
    } catch (error) {
      resolve(err(toNetworkError(error)))
    }
  })

function wrapSocket(socket: net.Socket, remote: IpAndPort, extras?: TcpExtras): TcpConnection {
  let local: IpAndPort | undefined
  let zone: string | undefined
  return {
    ...extras,
    // Cache the local address and port. Node clears them when the socket closes, but a closed BGP session still reports them.
    get local() {
      if (local !== undefined) return local
      // Strip the zone from a link-local address.
      const [address, device] = socket.localAddress?.split("%") ?? []
      zone = device
      return (local = toIpAndPort(address, socket.localPort))
    },
    get zone() {
      return zone
    },
    remote,
    send: (bytes) => !socket.writableEnded && !socket.destroyed && socket.write(bytes),
    end: () => void socket.end(),
    destroy: () => void socket.destroy(),
    pause: () => void socket.pause(),
    resume: () => void socket.resume(),
  }
}

/** Forwards socket events to the handlers. Node emits `close` exactly once. */
function forwardEvents(socket: net.Socket, callbacks: TcpHandlers): void {
  let error: NetworkError | undefined
  socket.on("data", (bytes: Buffer) => callbacks.data(bytes))
  socket.on("drain", () => callbacks.drained?.())
  socket.on("end", () => {
    if (callbacks.ended === undefined) socket.end()
    else callbacks.ended()
  })
  socket.on("error", (reason) => {
    error = toNetworkError(reason)
  })
  socket.once("close", () => callbacks.closed(error))
}
