import { encodeSocketAddress } from "./ip-address.ts"
import { errno, internetworkControl, ipv4Option, ipv6Option, socketLevel, socketOption, tcpOption } from "./linux.ts"
import { syscallSuccess, type SyscallResult, syscallError, type SyscallFailure } from "./outcome.ts"
import { bind, setsockopt } from "./system-calls.ts"

/** Options to set before a TCP socket connects or listens. `TcpTarget` in `supervision/environment.ts` documents them. */
export interface TcpOptions {
  readonly md5Password?: string
  readonly device?: string
  readonly ttl?: number
  readonly minimumTtl?: number
  readonly userTimeoutMs?: number
}

/** Linux's limit for a key (TCP_MD5SIG_MAXKEYLEN). */
const maxKeyBytes = 80
/** IFNAMSIZ without the NUL. The kernel truncates longer names, which could select another interface. */
const maxInterfaceNameBytes = 15

/** Sets DSCP CS6 and the options on a socket, and returns the first failure. */
export function setTcpOptions(
  fd: number,
  { md5Password, device, ttl, minimumTtl, userTimeoutMs }: TcpOptions,
  peer: string,
): SyscallResult<void> {
  const isIpv6 = peer.includes(":")
  const [atLevel, hops, minimum, trafficClass] = isIpv6
    ? [socketLevel.ipv6, ipv6Option.unicastHops, ipv6Option.minimumHopCount, ipv6Option.trafficClass]
    : [socketLevel.ip, ipv4Option.ttl, ipv4Option.minimumTtl, ipv4Option.typeOfService]

  const steps: readonly (() => SyscallResult<void>)[] = [
    () => (device === undefined ? syscallSuccess : bindToDevice(fd, device)),
    () =>
      ttl === undefined
        ? syscallSuccess
        : setIntegerOption(fd, atLevel, hops, ttl, "cannot set the outgoing TTL of a socket"),
    () =>
      minimumTtl === undefined
        ? syscallSuccess
        : setIntegerOption(fd, atLevel, minimum, minimumTtl, "cannot set the minimum TTL of a socket"),
    () => setIntegerOption(fd, atLevel, trafficClass, internetworkControl, "cannot set the DSCP of a socket"),
    () =>
      userTimeoutMs === undefined
        ? syscallSuccess
        : setIntegerOption(fd, socketLevel.tcp, tcpOption.userTimeout, userTimeoutMs, "cannot set TCP_USER_TIMEOUT"),
    () => (md5Password === undefined ? syscallSuccess : setTcpMd5Key(fd, peer, md5Password)),
  ]

  for (const step of steps) {
    const result = step()
    if (!result.ok) return result
  }
  return syscallSuccess
}

export function setIntegerOption(
  fd: number,
  level: number,
  option: number,
  value: number,
  errorPrefix: string,
): SyscallResult<void> {
  const bytes = new Uint8Array(Int32Array.of(value).buffer)
  const result = setsockopt(fd, level, option, bytes, bytes.length)
  return result < 0 ? syscallError(errorPrefix, result) : syscallSuccess
}

function bindToDevice(fd: number, name: string): SyscallResult<void> {
  const bytes = new TextEncoder().encode(`${name}\0`)
  const isNameValid = bytes.length <= maxInterfaceNameBytes + 1
  const result = isNameValid
    ? setsockopt(fd, socketLevel.socket, socketOption.bindToDevice, bytes, bytes.length)
    : errno.noDevice
  if (result !== errno.noDevice)
    return result < 0 ? syscallError(`cannot bind to network device "${name}"`, result) : syscallSuccess
  return toNoSuchInterfaceFailure(name)
}

export const toNoSuchInterfaceFailure = (name: string): SyscallFailure => ({
  ok: false,
  error: { code: "ENODEV", message: `network device "${name}" doesn't exist on this host` },
})

export function bindSocket(fd: number, address: string, port: number): SyscallResult<void> {
  const bytes = encodeSocketAddress(address, port)
  const result = bytes === undefined ? errno.invalid : bind(fd, bytes, bytes.length)
  return result < 0 ? syscallError(`cannot bind to ${address} port ${port}`, result) : syscallSuccess
}

/** Sets the TCP MD5 key for a peer (RFC 2385). An empty password removes it. */
export function setTcpMd5Key(fd: number, peer: string, password: string): SyscallResult<void> {
  const signature = encodeTcpMd5Key(peer, password)
  if (signature === undefined)
    return { ok: false, error: { code: "EINVAL", message: `a TCP MD5 password must have 1 to ${maxKeyBytes} octets` } }
  const result = setsockopt(fd, socketLevel.tcp, tcpOption.md5Signature, signature, signature.length)
  signature.fill(0)
  if (result !== errno.noProtocolOption)
    return result < 0 ? syscallError("cannot set a TCP MD5 password", result) : syscallSuccess
  const message = "this kernel has no TCP MD5 signatures (CONFIG_TCP_MD5SIG)"
  return { ok: false, error: { code: "ENOPROTOOPT", message } }
}

/** Encodes a struct tcp_md5sig. Returns undefined if the password is too long. */
export function encodeTcpMd5Key(peer: string, password: string): Uint8Array | undefined {
  const address = encodeSocketAddress(peer, 0)
  const key = new TextEncoder().encode(password)
  if (address === undefined || key.length > maxKeyBytes) return undefined
  const bytes = Buffer.alloc(216)
  bytes.set(address)
  bytes.writeUInt16LE(key.length, 130)
  bytes.set(key, 136)
  return bytes
}
