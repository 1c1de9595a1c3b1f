import { omitUndefined } from "../common/omit-undefined.ts"
import { encodeSocketAddress } from "./ip-address.ts"
import { errno, internetworkControl, ipv4Option, ipv6Option, socketLevel, socketOption, tcpOption } from "./linux.ts"
import { syscallSuccess, type SyscallResult, syscallError, type SyscallFailure } from "./outcome.ts"
import { bind, setsockopt } from "./system-calls.ts"

/** Options to set before a TCP socket connects or listens. `TcpTarget` in `supervision/environment.ts` documents them. */
export interface TcpOptions {
  readonly md5Password?: string
  readonly authentication?: TcpAoKey
  readonly device?: string
  readonly ttl?: number
  readonly minimumTtl?: number
  readonly userTimeoutMs?: number
}
export interface TcpAoKey {
  readonly key: string
  readonly algorithm: "hmac-sha-1-96" | "aes-128-cmac-96"
  readonly sendId: number
  readonly receiveId: number
}

/** Linux's limit for a key (TCP_MD5SIG_MAXKEYLEN and TCP_AO_MAXKEYLEN). */
const maxKeyBytes = 80
/** IFNAMSIZ without the NUL. The kernel truncates longer names, which could select another interface. */
const maxInterfaceNameBytes = 15

/** Sets DSCP CS6 and the options on a socket, and returns the first failure. */
export function setTcpOptions(
  fd: number,
  { md5Password, authentication, device, ttl, minimumTtl, userTimeoutMs }: TcpOptions,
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
    () => (authentication === undefined ? syscallSuccess : addAuthenticationKey(fd, peer, authentication)),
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
function setTcpMd5Key(fd: number, peer: string, password: string): SyscallResult<void> {
  const signature = encodeTcpMd5Key(peer, password)
  if (signature === undefined) return toKeyLengthFailure("a TCP MD5 password")
  const result = setsockopt(fd, socketLevel.tcp, tcpOption.md5Signature, signature, signature.length)
  signature.fill(0)
  if (result !== errno.noProtocolOption)
    return result < 0 ? syscallError("cannot set a TCP MD5 password", result) : syscallSuccess
  return toUnsupportedFailure("this kernel has no TCP MD5 signatures (CONFIG_TCP_MD5SIG)")
}

/**
 * Returns a function that replaces a peer's key on a listening socket. It removes the old key first, because MD5 and
 * TCP-AO exclude each other.
 */
export function createTcpAuthKeySetter(fd: number): (peer: string, key: PeerKey) => SyscallResult<void> {
  const known = new Map<string, PeerKey>()
  return (peer, { md5Password, authentication }) => {
    const before = known.get(peer) ?? {}
    known.delete(peer)
    if (before.md5Password !== undefined && md5Password === undefined) {
      const removed = setTcpMd5Key(fd, peer, "")
      if (!removed.ok) return removed
    }
    if (before.authentication !== undefined) {
      const removed = removeAuthenticationKey(fd, peer, before.authentication)
      if (!removed.ok) return removed
    }
    if (md5Password !== undefined) {
      const set = setTcpMd5Key(fd, peer, md5Password)
      if (!set.ok) return set
    }
    if (authentication !== undefined) {
      const set = addAuthenticationKey(fd, peer, authentication, "listening")
      if (!set.ok) return set
    }
    known.set(peer, omitUndefined({ md5Password, authentication }))
    return syscallSuccess
  }
}
type PeerKey = Pick<TcpOptions, "md5Password" | "authentication">

function removeAuthenticationKey(fd: number, peer: string, key: TcpAoKey): SyscallResult<void> {
  const request = encodeTcpAoKeyRemoval(peer, key)
  const description = "cannot remove a TCP-AO key"
  if (request === undefined) return syscallError(description, errno.invalid)
  const result = setsockopt(fd, socketLevel.tcp, tcpOption.removeAuthenticationKey, request, request.length)
  return result < 0 && result !== errno.noEntry ? syscallError(description, result) : syscallSuccess
}

/** Adds a TCP-AO key (RFC 5925). On a connecting socket, it becomes the current key in both directions. */
function addAuthenticationKey(
  fd: number,
  peer: string,
  key: TcpAoKey,
  use: "connecting" | "listening" = "connecting",
): SyscallResult<void> {
  const request = encodeTcpAoKey(peer, key, use)
  if (request === undefined) return toKeyLengthFailure("a TCP-AO key")
  const result = setsockopt(fd, socketLevel.tcp, tcpOption.addAuthenticationKey, request, request.length)
  request.fill(0)
  if (result !== errno.noProtocolOption)
    return result < 0 ? syscallError("cannot set a TCP-AO key", result) : syscallSuccess
  return toUnsupportedFailure("this kernel has no TCP-AO (Linux 6.7 or later with CONFIG_TCP_AO)")
}

const toKeyLengthFailure = (description: string): SyscallResult<void> => ({
  ok: false,
  error: { code: "EINVAL", message: `${description} must have 1 to ${maxKeyBytes} octets` },
})
const toUnsupportedFailure = (message: string): SyscallResult<void> => ({
  ok: false,
  error: { code: "ENOPROTOOPT", message },
})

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

const algorithms: Readonly<Record<TcpAoKey["algorithm"], string>> = {
  "hmac-sha-1-96": "hmac(sha1)",
  "aes-128-cmac-96": "cmac(aes128)",
}
const macLength = 12
const setCurrent = 1
const setReceiveNext = 2

/** Encodes a struct tcp_ao_add. Returns undefined if the key is too long or empty. */
export function encodeTcpAoKey(
  peer: string,
  key: TcpAoKey,
  use: "connecting" | "listening" = "connecting",
): Uint8Array | undefined {
  const address = encodeSocketAddress(peer, 0)
  const secret = new TextEncoder().encode(key.key)
  if (address === undefined || secret.length === 0 || secret.length > maxKeyBytes) return undefined
  const bytes = Buffer.alloc(288)
  bytes.set(address)
  bytes.write(algorithms[key.algorithm], 128)
  bytes.writeUInt32LE(use === "connecting" ? setCurrent | setReceiveNext : 0, 196)
  bytes.set([address.length === 16 ? 32 : 128, key.sendId, key.receiveId, macLength, 0, secret.length], 202)
  bytes.set(secret, 208)
  return bytes
}

/** Encodes a struct tcp_ao_del. Returns undefined if the address is invalid. */
export function encodeTcpAoKeyRemoval(
  peer: string,
  { sendId, receiveId }: Pick<TcpAoKey, "sendId" | "receiveId">,
): Uint8Array | undefined {
  const address = encodeSocketAddress(peer, 0)
  if (address === undefined) return undefined
  const bytes = Buffer.alloc(144)
  bytes.set(address)
  bytes.set([address.length === 16 ? 32 : 128, sendId, receiveId], 138)
  return bytes
}
