import { setOrDelete, takeSetValues } from "../common/collections.ts"
import type { DescriptorTable } from "./descriptors.ts"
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
import {
  decodeAddress,
  decodeLink,
  encodeDumpRequest,
  readNetlinkError,
  type NetlinkLink,
  type LinkAddress,
  splitNetlinkMessages,
  type NetlinkMessage,
  encodeLinkRequest,
} from "./netlink.ts"
import { toSyscallFailure, type SyscallResult } from "./outcome.ts"
import { openSocket } from "./socket.ts"
import { bind, receive, setsockopt, transmit } from "./system-calls.ts"

export interface NetworkInterface extends NetlinkLink {
  readonly addresses: readonly LinkAddress[]
}

/** The size of the receive buffer. It is large enough for any datagram of a netlink dump. */
const bufferLength = 65536
const buffer = new Uint8Array(bufferLength)
/** The maximum number of attempts at a netlink dump, which a concurrent change can interrupt. */
const attempts = 5

/**
 * Lists all links of this network namespace and their addresses, in the kernel's order. With `index`, lists only that
 * link, if it exists.
 */
export function listInterfaces(
  descriptors: DescriptorTable,
  index?: number,
): SyscallResult<readonly NetworkInterface[]> {
  const opened = openSocket(descriptors, addressFamily.netlink, socketType.raw | socketType.closeOnExec, netlinkRoute)
  if (!opened.ok) return opened
  const fd = opened.value
  try {
    const bound = bindNetlink(fd, 0)
    if (bound < 0) return toSyscallFailure("binding a netlink socket", bound)
    // Old kernels reject this option and return unfiltered results.
    setsockopt(fd, socketLevel.netlink, netlinkOption.strictCheck, Uint8Array.of(1, 0, 0, 0), 4)
    const links = dump(fd, netlinkType.getLink, netlinkType.newLink, decodeLink, index)
    if (!links.ok) return links.error.code === "ENODEV" ? { ok: true, value: [] } : links
    const addresses = dump(fd, netlinkType.getAddress, netlinkType.newAddress, decodeAddress, index)
    if (!addresses.ok) return addresses
    return { ok: true, value: joined(links.value, addresses.value) }
  } finally {
    descriptors.close(fd)
  }
}

/** Binds a netlink socket to the multicast `groups`, a bit mask. Returns 0 or a negative errno. */
export function bindNetlink(fd: number, groups: number): number {
  const address = Buffer.alloc(12)
  address.writeUInt16LE(addressFamily.netlink, 0)
  address.writeUInt32LE(groups, 8)
  return bind(fd, address, address.length)
}

function joined(links: readonly NetlinkLink[], addresses: readonly LinkAddress[]): NetworkInterface[] {
  const byIndex = Map.groupBy(addresses, ({ index }) => index)
  return links.map((link) => ({
    ...link,
    addresses: byIndex.get(link.index) ?? [],
  }))
}

type DumpType = Parameters<typeof encodeDumpRequest>[0]

function dump<T>(
  fd: number,
  request: DumpType,
  answer: number,
  decode: (body: DataView) => T | undefined,
  index: number | undefined,
): SyscallResult<T[]> {
  for (let attempt = 1; ; attempt++) {
    const bytes = index === undefined ? encodeDumpRequest(request) : encodeLinkRequest(request, index)
    const sent = transmit(fd, bytes, bytes.length, messageFlag.noSignal)
    if (sent < 0) return toSyscallFailure("requesting interfaces", sent)
    const found = readResponse(fd)
    if (!found.ok) return found
    const interrupted = found.value.some(({ flags }) => (flags & netlinkFlag.dumpInterrupted) !== 0)
    if (interrupted && attempt < attempts) continue
    const values = found.value.filter(({ type }) => type === answer).map(({ body }) => decode(body))
    return { ok: true, value: values.filter((value) => value !== undefined) }
  }
}

/** Reads all parts of a response. It never blocks, because the kernel builds each part during the read. */
function readResponse(fd: number): SyscallResult<NetlinkMessage[]> {
  const all: NetlinkMessage[] = []
  for (;;) {
    const length = receive(fd, buffer, bufferLength, messageFlag.doNotWait)
    if (length === errno.intr) continue
    if (length < 0) return toSyscallFailure("reading interfaces", length)
    for (const message of splitNetlinkMessages(buffer.slice(0, length))) {
      if (message.type === netlinkType.done) return { ok: true, value: all }
      if (message.type === netlinkType.error)
        return toSyscallFailure("reading interfaces", readNetlinkError(message.body))
      all.push(message)
      if ((message.flags & netlinkFlag.multipart) === 0) return { ok: true, value: all }
    }
  }
}

/** The maximum number of changed links that are read one by one. With more, one dump is cheaper. */
const maxSingleReads = 16
/** The maximum age of the interface cache. It covers changes for which the kernel sends no event. */
const maxAgeMs = 60_000

/** The interfaces of this network namespace. Reads only the links that changed; the others keep their identity. */
export class InterfaceCache {
  readonly #descriptors: DescriptorTable
  readonly #stale = new Set<number>()
  #links = new Map<number, NetworkInterface>()
  #expiresMs = 0

  constructor(descriptors: DescriptorTable) {
    this.#descriptors = descriptors
  }

  /** Marks one link as changed, or all if `index` is undefined. */
  invalidate(index: number | undefined): void {
    if (index === undefined || this.#stale.size >= maxSingleReads) this.#expiresMs = 0
    else this.#stale.add(index)
  }

  list(): SyscallResult<readonly NetworkInterface[]> {
    const stale = takeSetValues(this.#stale)
    if (performance.now() < this.#expiresMs && stale.every((index) => this.#read(index)))
      return { ok: true, value: [...this.#links.values()] }
    const all = listInterfaces(this.#descriptors)
    this.#expiresMs = all.ok ? performance.now() + maxAgeMs : 0
    if (all.ok) this.#links = new Map(all.value.map((link) => [link.index, link]))
    return all
  }

  #read(index: number): boolean {
    const found = listInterfaces(this.#descriptors, index)
    if (found.ok) setOrDelete(this.#links, index, found.value[0])
    return found.ok
  }
}
