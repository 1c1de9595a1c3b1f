import net from "node:net"
import { listAddresses } from "./interfaces.ts"
import { discoverRouter } from "./link-routers.ts"
import { errno, addressFamily, ipv6Option, socketLevel, socketOption, socketType } from "./linux.ts"
import { syscallSuccess, type SyscallResult, syscallError } from "./outcome.ts"
import { closeDescriptor, getInterfaceIndex, listen, socket } from "./system-calls.ts"
import { explainConnectTimeout, readTcpCounters } from "./tcp-counters.ts"
import { bindSocket, setIntegerOption, setTcpMd5Key, setTcpOptions, type TcpOptions } from "./tcp-options.ts"
import { hastenRetransmits, readUnackedMs } from "./tcp-retransmits.ts"

/** The remote end and the options of an outbound TCP connection. */
export interface TcpDestination extends TcpOptions {
  readonly address: string
  readonly port: number
  readonly sourceAddress?: string
  /** If true, the socket connects to the router that is discovered on `device`. */
  readonly unnumbered?: boolean
}

/** A TCP socket whose options are set, ready to connect. */
export interface PreparedTcp {
  /** The unconnected socket. Node.js owns and closes its file descriptor. */
  readonly socket: net.Socket
  /** The address to connect to. An IPv6 link-local address includes its zone, as in `fe80::1%eth0`. */
  readonly host: string
  /** Returns the likely cause of a connection timeout, if one is known. */
  readonly explain: () => string | undefined
  readonly getRetransmits: typeof getRetransmits
}

/** Creates a TCP socket with the options that must be set before connecting. Node's own event loop then handles the socket. */
export function prepareTcp(target: TcpDestination): SyscallResult<PreparedTcp> {
  const host = resolveHost(target)
  if (!host.ok) return host
  const opened = openStream(host.value)
  if (!opened.ok) return opened
  const fd = opened.value
  const ready = setTcpOptions(fd, target, host.value)
  const bound =
    ready.ok && target.sourceAddress !== undefined ? bindSource(fd, host.value, target.sourceAddress) : ready
  if (!bound.ok) {
    closeDescriptor(fd)
    return bound
  }
  const securityOptions = { isSigned: target.md5Password !== undefined, minimumTtl: target.minimumTtl }
  const before = readTcpCounters()
  return {
    ok: true,
    value: {
      socket: new net.Socket({ fd, readable: true, writable: true, allowHalfOpen: true }),
      host: withZone(host.value, target.device),
      explain: () => explainConnectTimeout(securityOptions, before, readTcpCounters()),
      getRetransmits,
    },
  }
}

/** Adds the zone to a link-local address. Without one, libuv would choose the first interface. */
const withZone = (host: string, device: string | undefined): string =>
  isLinkLocal(host) && device !== undefined ? `${host}%${device}` : host

/** Returns the address to connect to. A link-local address requires a device. */
function resolveHost({ address, device, unnumbered }: TcpDestination): SyscallResult<string> {
  if (unnumbered === true && device !== undefined) return discoverRouter(device)
  if (!isLinkLocal(address) || device !== undefined) return { ok: true, value: address }
  const message = `the link-local address ${address} needs an interface`
  return { ok: false, error: { code: "EINVAL", message } }
}

/**
 * Opens TCP sockets with options that Node lacks, such as TCP MD5 keys. If the kernel does not support an option, each
 * connection that needs it fails with an error.
 */
export const tcpWithOptions = {
  prepare: prepareTcp,
  prepareListener: listenTcpWithOptions,
  supportsTcpMd5: true,
  supportsTcpRouting: true,
  supportsTcpListening: true,
  interfaceIndex: getInterfaceIndex,
  listAddresses,
} as const

/** A listening TCP socket that supports a TCP MD5 key and TTL security for each peer. */
export interface KeyedListener {
  readonly port: number
  readonly server: net.Server
  /** Sets the TCP MD5 key for future connections from `peer`. Undefined removes the key. */
  readonly setKey: (peer: string, password: string | undefined) => SyscallResult<void>
  /** Enables TTL security (RFC 5082) on an accepted connection. It applies only to segments after the TCP handshake. */
  readonly setMinimumTtl: (socket: net.Socket, minimumTtl: number) => SyscallResult<void>
  readonly getRetransmits: typeof getRetransmits
}

interface ListenAt extends Pick<TcpOptions, "device" | "ttl" | "minimumTtl" | "userTimeoutMs"> {
  readonly address: string
  readonly port: number
  readonly onlyIpv6?: true
}

/** Opens a listening TCP socket. Accepted connections inherit the socket options and their peer's TCP MD5 key. */
export function listenTcpWithOptions(options: ListenAt): Promise<SyscallResult<KeyedListener>> {
  const opened = openStream(options.address)
  if (!opened.ok) return Promise.resolve(opened)
  const fd = opened.value
  const ready = startListening(fd, options)
  if (!ready.ok) {
    closeDescriptor(fd)
    return Promise.resolve(ready)
  }
  return new Promise((resolve) => {
    const server = net.createServer({ allowHalfOpen: true, noDelay: true })
    // Track whether the server is open, so that `setKey` never uses a descriptor number that now belongs to another socket.
    let isOpen = true
    server.once("close", () => (isOpen = false))
    server.once("error", ({ message }) => resolve({ ok: false, error: { code: "EIO", message } }))
    server.listen({ fd }, () => {
      const local = server.address()
      const port = local === null || typeof local === "string" ? options.port : local.port
      const setKey: KeyedListener["setKey"] = (peer, password = "") =>
        isOpen ? setTcpMd5Key(fd, peer, password) : syscallError("cannot set a TCP MD5 password", errno.badDescriptor)
      resolve({ ok: true, value: { port, server, setKey, setMinimumTtl, getRetransmits } })
    })
  })
}

function setMinimumTtl(socket: net.Socket, minimumTtl: number): SyscallResult<void> {
  const fd = getDescriptor(socket)
  if (fd === undefined) return syscallError("cannot set the minimum TTL of a TCP socket", errno.badDescriptor)
  return setTcpOptions(fd, { minimumTtl }, socket.localAddress ?? "")
}

/** Each call reads the descriptor anew, because the number of a closed socket may belong to another. */
const getRetransmits = (socket: net.Socket) => ({
  hasten: (maxPauseMs: number): void => hastenRetransmits(getDescriptor(socket) ?? -1, maxPauseMs),
  readUnackedMs: (): number => readUnackedMs(getDescriptor(socket) ?? -1),
})

/** Returns a socket's descriptor from Node's private handle. There is no public API for it. */
function getDescriptor(socket: net.Socket): number | undefined {
  const { _handle: handle } = socket as unknown as { readonly _handle?: { readonly fd?: unknown } }
  return typeof handle?.fd === "number" && handle.fd >= 0 ? handle.fd : undefined
}

function startListening(fd: number, options: ListenAt): SyscallResult<void> {
  // Without SO_REUSEADDR, connections in TIME_WAIT would block the port after a restart.
  const reusable = setIntegerOption(
    fd,
    socketLevel.socket,
    socketOption.reuseAddress,
    1,
    "cannot set SO_REUSEADDR on a TCP socket",
  )
  const single =
    reusable.ok && options.onlyIpv6 === true
      ? setIntegerOption(fd, socketLevel.ipv6, ipv6Option.only, 1, "cannot restrict a TCP socket to IPv6")
      : reusable
  const ready = single.ok ? setTcpOptions(fd, options, options.address) : single
  const bound = ready.ok ? bindSocket(fd, options.address, options.port) : ready
  if (!bound.ok) return bound
  const result = listen(fd, 128)
  return result < 0 ? syscallError(`cannot listen on ${options.address} port ${options.port}`, result) : syscallSuccess
}

function openStream(address: string): SyscallResult<number> {
  const type = socketType.stream | socketType.nonBlocking | socketType.closeOnExec
  const fd = socket(address.includes(":") ? addressFamily.ipv6 : addressFamily.ipv4, type, 0)
  return fd < 0 ? syscallError("cannot open a TCP socket", fd) : { ok: true, value: fd }
}

function bindSource(fd: number, address: string, source: string): SyscallResult<void> {
  if (address.includes(":") !== source.includes(":")) {
    const message = `source address ${source} and destination ${address} are of different IP families`
    return { ok: false, error: { code: "EINVAL", message } }
  }
  const bound = bindSocket(fd, source, 0)
  if (bound.ok || bound.error.code !== "EADDRNOTAVAIL") return bound
  return { ok: false, error: { code: "EADDRNOTAVAIL", message: `address "${source}" doesn't exist on this host` } }
}

/** Returns true for an address in fe80::/10 (RFC 4291 §2.5.6). */
const isLinkLocal = (address: string): boolean => /^fe[89ab][0-9a-f]:/i.test(address)
