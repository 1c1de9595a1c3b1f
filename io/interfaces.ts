import type { InterfaceAddress } from "../common/host-network.ts"
import { setOrDelete, takeSetValues } from "../common/collections.ts"
import type { DescriptorTable } from "./descriptors.ts"
import { addressFamily, netlinkRoute, netlinkType, socketType } from "./linux.ts"
import {
  decodeAddress,
  decodeLink,
  encodeDumpRequest,
  encodeLinkRequest,
  type NetlinkLink,
  type NetlinkMessage,
  readLinkIndex,
} from "./netlink.ts"
import { bindNetlink, dumpNetlink, enableStrictChecking, withNetlinkSocket } from "./netlink-socket.ts"
import { toSyscallFailure, type SyscallResult } from "./outcome.ts"
import { openSocket } from "./socket.ts"

/** A network interface with its IP addresses. */
export interface NetlinkInterface extends NetlinkLink {
  readonly addresses: readonly InterfaceAddress[]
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

/** Lists the addresses of all links in the kernel's order, or only those of the link with this `index`. */
export const listAddresses = (index = 0): SyscallResult<readonly InterfaceAddress[]> =>
  withNetlinkSocket((fd) => {
    enableStrictChecking(fd)
    const decode = (body: DataView) => (index === 0 || readLinkIndex(body) === index ? decodeAddress(body) : undefined)
    return dumpNetlink(
      fd,
      encodeLinkRequest(netlinkType.getAddress, index),
      netlinkType.newAddress,
      decode,
      "addresses",
    )
  })

/** This many changed links are always read one by one. With more, one dump may be cheaper. */
const minSingleReads = 16
/** Reading one link takes about as long as this many addresses take in a dump. */
const addressesPerRead = 32
/**
 * A link with this many addresses is not read again if one of them changes, although that loses the kernel's order.
 * kube-proxy in IPVS mode puts the address of each Service on one link.
 */
const manyAddresses = 128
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
  #maxSingleReads = minSingleReads

  constructor(descriptors: DescriptorTable) {
    this.#descriptors = descriptors
  }

  /** Takes note of a netlink event. Undefined means that any interface may have changed. */
  update(event: NetlinkMessage | undefined): void {
    if (event !== undefined && this.#applyAddress(event)) return
    const index = event && readLinkIndex(event.body)
    if (index === undefined || this.#stale.size >= this.#maxSingleReads) this.#expiresMs = 0
    else this.#stale.add(index)
  }

  list(): SyscallResult<readonly NetlinkInterface[]> {
    const stale = takeSetValues(this.#stale)
    if (performance.now() < this.#expiresMs && stale.every((index) => this.#read(index)))
      return { ok: true, value: [...this.#links.values()] }
    const all = listInterfaces(this.#descriptors)
    this.#expiresMs = all.ok ? performance.now() + maxAgeMs : 0
    if (!all.ok) return all
    this.#links = new Map(all.value.map((link) => [link.index, link]))
    const addressCount = all.value.reduce((sum, { addresses }) => sum + addresses.length, 0)
    this.#maxSingleReads = minSingleReads + addressCount / addressesPerRead
    return all
  }

  /** Adds, replaces or removes an address of a link that has many. Returns false for any other event. */
  #applyAddress({ type, body }: NetlinkMessage): boolean {
    const changed = type === netlinkType.newAddress || type === netlinkType.delAddress ? decodeAddress(body) : undefined
    const link = changed && this.#links.get(changed.index)
    if (changed === undefined || link === undefined || link.addresses.length < manyAddresses) return false
    const addresses = link.addresses.filter(
      ({ address, prefixLength }) => address !== changed.address || prefixLength !== changed.prefixLength,
    )
    if (type === netlinkType.newAddress) addresses.push(changed)
    this.#links.set(link.index, { ...link, addresses })
    return true
  }

  #read(index: number): boolean {
    const found = listInterfaces(this.#descriptors, index)
    if (found.ok) setOrDelete(this.#links, index, found.value[0])
    return found.ok
  }
}
