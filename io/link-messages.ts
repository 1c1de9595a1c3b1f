import { listAddresses } from "./interfaces.ts"
import { encodeSocketAddress } from "./ip-address.ts"
import { errno, addressFamily, ipv6Option, socketLevel, messageFlag, socketProtocol, socketType } from "./linux.ts"
import { syscallSuccess, type SyscallResult, syscallError } from "./outcome.ts"
import { bind, closeDescriptor, getInterfaceIndex, socket, sendToAddress } from "./system-calls.ts"
import { toNoSuchInterfaceFailure, setIntegerOption, setTcpOptions } from "./tcp-options.ts"

/**
 * Sends an ICMPv6 message to ff02::1 on `device`. The source is link-local, as Router Advertisements require (RFC 4861
 * §6.1.2). Needs CAP_NET_RAW.
 */
export function sendToAllNodes(device: string, message: Uint8Array): SyscallResult<void> {
  const index = getInterfaceIndex(device)
  if (index <= 0) return toNoSuchInterfaceFailure(device)
  const own = listAddresses(index)
  if (!own.ok) return own
  const source = own.value.find(({ address }) => address.startsWith("fe80:"))
  if (source === undefined) {
    const text = `interface "${device}" is down or has no IPv6 link-local address`
    return { ok: false, error: { code: "EADDRNOTAVAIL", message: text } }
  }
  return withIcmpv6Socket(device, index, ({ bindTo, send }) => {
    // The kernel refuses the bind while the address is tentative (RFC 4862 §5.4).
    const bound = bindTo(source.address)
    return bound.ok ? send(message, "ff02::1") : bound
  })
}

interface Icmpv6Socket {
  readonly bindTo: (address: string) => SyscallResult<void>
  readonly send: (bytes: Uint8Array, to: string) => SyscallResult<void>
}

/** Opens a raw ICMPv6 socket on one interface, calls `use`, and closes the socket. */
export function withIcmpv6Socket(
  device: string,
  index: number,
  use: (socket: Icmpv6Socket) => SyscallResult<void>,
): SyscallResult<void> {
  const fd = socket(
    addressFamily.ipv6,
    socketType.raw | socketType.nonBlocking | socketType.closeOnExec,
    socketProtocol.icmpv6,
  )
  if (fd < 0) return syscallError("cannot open an ICMPv6 socket", fd)

  try {
    const configured = restrictToLink(fd, device)
    if (!configured.ok) return configured

    return use({
      bindTo(address) {
        const at = encodeScopedAddress(address, index)
        const result = at === undefined ? errno.invalid : bind(fd, at, at.length)
        return result < 0
          ? syscallError(`cannot bind an ICMPv6 socket to ${address} on interface "${device}"`, result)
          : syscallSuccess
      },
      send(bytes, to) {
        const at = encodeScopedAddress(to, index)
        const result =
          at === undefined ? errno.invalid : sendToAddress(fd, bytes, bytes.length, messageFlag.noSignal, at, at.length)
        return result < 0
          ? syscallError(`cannot send ICMPv6 to ${to} on interface "${device}"`, result)
          : syscallSuccess
      },
    })
  } finally {
    closeDescriptor(fd)
  }
}

function restrictToLink(fd: number, device: string): SyscallResult<void> {
  const bound = setTcpOptions(fd, { device }, "::")
  if (!bound.ok) return bound

  // A hop limit of 255 proves that the message comes from this link (RFC 4861 §6.1).
  const hops = setIntegerOption(
    fd,
    socketLevel.ipv6,
    ipv6Option.multicastHops,
    255,
    "cannot set the hop limit of an ICMPv6 socket",
  )
  if (!hops.ok) return hops

  // This host must not receive its own Router Advertisements.
  return setIntegerOption(
    fd,
    socketLevel.ipv6,
    ipv6Option.multicastLoop,
    0,
    "cannot disable multicast loopback on an ICMPv6 socket",
  )
}

function encodeScopedAddress(address: string, index: number): Uint8Array | undefined {
  const bytes = encodeSocketAddress(address, 0)
  if (bytes !== undefined) new DataView(bytes.buffer, bytes.byteOffset).setUint32(24, index, true)
  return bytes
}
