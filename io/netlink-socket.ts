import {
  errno,
  addressFamily,
  socketLevel,
  messageFlag,
  netlinkFlag,
  netlinkOption,
  netlinkRoute,
  netlinkType,
  socketType,
} from "./linux.ts"
import { readNetlinkError, splitNetlinkMessages, type NetlinkMessage } from "./netlink.ts"
import { type SyscallResult, syscallError, syscallSuccess } from "./outcome.ts"
import { bind, closeDescriptor, receiveFromSocket, setsockopt, socket, sendOnSocket } from "./system-calls.ts"

/** The size of the receive buffer. It is large enough for any datagram of a netlink dump. */
export const netlinkBufferBytes = 65_536
const buffer = new Uint8Array(netlinkBufferBytes)
/** The maximum number of attempts at a netlink dump, which a concurrent change can interrupt. */
const attempts = 5

/** Opens a netlink socket, calls `use` synchronously, and closes the socket. */
export function withNetlinkSocket<T>(use: (fd: number) => SyscallResult<T>, protocol = netlinkRoute): SyscallResult<T> {
  const fd = socket(addressFamily.netlink, socketType.raw | socketType.closeOnExec, protocol)
  if (fd < 0) return syscallError("cannot open a netlink socket", fd)
  try {
    const bound = bindNetlink(fd, 0)
    return bound < 0 ? syscallError("cannot bind a netlink socket", bound) : use(fd)
  } finally {
    closeDescriptor(fd)
  }
}

/** Binds a netlink socket to the multicast `groups`, a bit mask. Returns 0 or a negative errno. */
export function bindNetlink(fd: number, groups: number): number {
  const address = Buffer.alloc(12)
  address.writeUInt16LE(addressFamily.netlink, 0)
  address.writeUInt32LE(groups, 8)
  return bind(fd, address, address.length)
}

/** Enables NETLINK_GET_STRICT_CHK, so that the kernel applies the filters in dump requests. Old kernels ignore this option. */
export function enableStrictChecking(fd: number): void {
  setsockopt(fd, socketLevel.netlink, netlinkOption.strictCheck, Uint8Array.of(1, 0, 0, 0), 4)
}

/**
 * Sends a netlink dump request, or a request for one object, and decodes the replies of `type`. If `limit` is reached, the
 * remaining replies stay unread, and the socket must not be reused.
 */
export function dumpNetlink<T>(
  fd: number,
  request: Uint8Array,
  type: number,
  decode: (body: DataView) => T | undefined,
  subject = "routes",
  limit = Number.POSITIVE_INFINITY,
): SyscallResult<T[]> {
  const isDump = (Buffer.from(request).readUInt16LE(6) & netlinkFlag.dump) !== 0
  for (let attempt = 1; ; attempt++) {
    const sent = sendOnSocket(fd, request, request.length, messageFlag.noSignal)
    if (sent < 0) return syscallError(`cannot request ${subject}`, sent)
    let left = limit
    const found = readResponse(fd, (message) => !isDump || message.type === netlinkType.done || --left <= 0, subject)
    if (!found.ok) return found
    const wasInterrupted = found.value.some(({ flags }) => (flags & netlinkFlag.dumpInterrupted) !== 0)
    if (wasInterrupted && attempt < attempts && left > 0) continue
    const failed = found.value.find((message) => message.type === netlinkType.error)
    // ENOENT means that the address family or table does not exist.
    if (failed !== undefined && readNetlinkError(failed.body) !== errno.noEntry) {
      return syscallError(`cannot read ${subject}`, readNetlinkError(failed.body))
    }
    const values = found.value.filter((message) => message.type === type).map(({ body }) => decode(body))
    return { ok: true, value: values.filter((value) => value !== undefined) }
  }
}

/** Sends a request and returns the body of its single response. */
export function queryNetlink(
  fd: number,
  request: Uint8Array,
  type: number,
  operation: string,
): SyscallResult<DataView> {
  const sent = sendOnSocket(fd, request, request.length, messageFlag.noSignal)
  if (sent < 0) return syscallError(operation, sent)
  const answered = readResponse(fd, (message) => message.type === type, "an answer")
  if (!answered.ok) return answered
  const [answer] = answered.value
  if (answer?.type === type) return { ok: true, value: answer.body }
  return syscallError(operation, answer === undefined ? errno.noEntry : readNetlinkError(answer.body))
}

/** Sends a dump request, and calls `visit` with each reply until it returns false. Unlike `dumpNetlink`, it keeps nothing. */
export function scanNetlink(
  fd: number,
  request: Uint8Array,
  visit: (body: DataView) => boolean,
  subject: string,
): SyscallResult<void> {
  const sent = sendOnSocket(fd, request, request.length, messageFlag.noSignal)
  if (sent < 0) return syscallError(`cannot request ${subject}`, sent)
  const last = readUntil(
    fd,
    ({ type, body }) => type === netlinkType.done || type === netlinkType.error || !visit(body),
    subject,
  )
  if (!last.ok) return last
  const { type, body } = last.value
  return type === netlinkType.error ? syscallError(`cannot read ${subject}`, readNetlinkError(body)) : syscallSuccess
}

/** Reads all parts of a response. */
function readResponse(
  fd: number,
  isLast: (message: NetlinkMessage) => boolean,
  subject: string,
): SyscallResult<NetlinkMessage[]> {
  const all: NetlinkMessage[] = []
  const collect = (message: NetlinkMessage) => {
    all.push(message)
    return isLast(message) || message.type === netlinkType.error
  }
  const last = readUntil(fd, collect, subject)
  return last.ok ? { ok: true, value: all } : last
}

/** Returns the first message that `isLast` accepts. It never blocks, because the kernel builds each part during the read. */
function readUntil(
  fd: number,
  isLast: (message: NetlinkMessage) => boolean,
  subject: string,
): SyscallResult<NetlinkMessage> {
  for (;;) {
    const length = receiveFromSocket(fd, buffer, netlinkBufferBytes, messageFlag.doNotWait)
    if (length === errno.intr) continue
    if (length < 0) return syscallError(`cannot read ${subject}`, length)
    const last = splitNetlinkMessages(buffer.slice(0, length)).find(isLast)
    if (last !== undefined) return { ok: true, value: last }
  }
}
