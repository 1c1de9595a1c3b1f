import { setOrDelete, takeSetValues } from "../common/collections.ts"
import type { DescriptorTable } from "./descriptors.ts"
import { addressFamily, netlinkRoute, netlinkType, socketType } from "./linux.ts"
import {
  decodeAddress,
  decodeLink,
  encodeDumpRequest,
  encodeLinkRequest,
  type LinkAddress,
  type NetlinkLink,
} from "./netlink.ts"
import { bindNetlink, dumpNetlink, enableStrictChecking } from "./netlink-socket.ts"
import { toSyscallFailure, type SyscallResult } from "./outcome.ts"
import { openSocket } from "./socket.ts"

/** A network interface with its IP addresses. */
export interface NetlinkInterface extends NetlinkLink {
  readonly addresses: readonly LinkAddress[]
}

/**
 * Lists all links of this network namespace and their addresses, in the kernel's order. With `index`, lists only that
 * link, if it exists.
 */
export function listInterfaces(
  descriptors: DescriptorTable,
  index?: number,
): SyscallResult<readonly NetlinkInterface[]> {
  const opened = openSocket(descriptors, addressFamily.netlink, socketType.raw | socketType.closeOnExec, netlinkRoute)
  if (!opened.ok) return opened
  const fd = opened.value
  try {
    const bound = bindNetlink(fd, 0)
    if (bound < 0) return toSyscallFailure("cannot bind a netlink socket", bound)
    enableStrictChecking(fd)
    const encodeRequest = (type: Parameters<typeof encodeDumpRequest>[0]): Uint8Array =>
      index === undefined ? encodeDumpRequest(type) : encodeLinkRequest(type, index)
    const links = dumpNetlink(fd, encodeRequest(netlinkType.getLink), netlinkType.newLink, decodeLink, "interfaces")
    if (!links.ok) return links.error.code === "ENODEV" ? { ok: true, value: [] } : links
    const addresses = dumpNetlink(
      fd,
      encodeRequest(netlinkType.getAddress),
      netlinkType.newAddress,
      decodeAddress,
      "interfaces",
    )
    if (!addresses.ok) return addresses
    const byIndex = Map.groupBy(addresses.value, (address) => address.index)
    return { ok: true, value: links.value.map((link) => ({ ...link, addresses: byIndex.get(link.index) ?? [] })) }
  } finally {
    descriptors.close(fd)
  }
}

/** The maximum number of changed links that are read one by one. With more, one dump is cheaper. */
const maxSingleReads = 16
/** The maximum age of the interface cache. It expires because the kernel sends no event for some changes. */
const maxAgeMs = 60_000

/**
 * A cache of the interfaces in this network namespace. Only changed interfaces are read again from the kernel. For an unchanged
 * interface, the same object is returned.
 */
export class InterfaceCache {
  readonly #descriptors: DescriptorTable
  readonly #stale = new Set<number>()
  #links = new Map<number, NetlinkInterface>()
  #expiresMs = 0

  constructor(descriptors: DescriptorTable) {
    this.#descriptors = descriptors
  }

  /** Marks the cached interface with this index as outdated. If `index` is undefined, marks all interfaces. */
  invalidate(index: number | undefined): void {
    if (index === undefined || this.#stale.size >= maxSingleReads) this.#expiresMs = 0
    else this.#stale.add(index)
  }

  list(): SyscallResult<readonly NetlinkInterface[]> {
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
