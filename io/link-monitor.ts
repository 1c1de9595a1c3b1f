import type { CancelFunction } from "../common/host-network.ts"
import { errno, addressFamily, messageFlag, netlinkGroup, netlinkRoute, netlinkType, socketType } from "./linux.ts"
import { bindNetlink } from "./netlink-socket.ts"
import { type NetlinkMessage, readDeletedLinkIndex, splitNetlinkMessages } from "./netlink.ts"
import { toSyscallFailure, type SyscallResult } from "./outcome.ts"
import type { PollLoop } from "./poll-loop.ts"
import { openSocket } from "./socket.ts"
import { receiveFromSocket } from "./system-calls.ts"

export interface LinkEvents {
  /**
   * Called after interfaces or their addresses have changed, at most once per iteration of the poll loop. It does not say what
   * changed, because the kernel can drop netlink events (ENOBUFS).
   */
  changed(): void
  /** Called for each netlink event about an interface or an address. Undefined means that events were lost. */
  touched(event: NetlinkMessage | undefined): void
  /** Called when an interface was deleted. */
  onRemoved(index: number): void
}

const bufferLength = 65536
const maxDatagramsPerRead = 64
/** More than a socket's default receive buffer holds. */
const maxQueuedDatagrams = 4096
const groups = netlinkGroup.link | netlinkGroup.ipv4Address | netlinkGroup.ipv6Address

/** Subscribes to link and address events of this network namespace. */
export function monitorLinks(loop: PollLoop, handlers: LinkEvents): SyscallResult<CancelFunction> {
  const type = socketType.raw | socketType.nonBlocking | socketType.closeOnExec
  const opened = openSocket(loop.descriptors, addressFamily.netlink, type, netlinkRoute)
  if (!opened.ok) return opened
  const fd = opened.value
  const bound = bindNetlink(fd, groups)
  if (bound < 0) {
    loop.descriptors.close(fd)
    return toSyscallFailure("cannot subscribe to network interface changes", bound)
  }
  const buffer = new Uint8Array(bufferLength)
  const unwatch = loop.add(fd, () => {
    for (const index of drain(fd, buffer, handlers)) handlers.onRemoved(index)
    handlers.changed()
  })
  return {
    ok: true,
    value: () => {
      unwatch()
      loop.descriptors.close(fd)
    },
  }
}

/** Reads pending events and returns the indexes of deleted interfaces. */
function drain(fd: number, buffer: Uint8Array, handlers: LinkEvents): number[] {
  const removed: number[] = []
  let limit = maxDatagramsPerRead
  for (let i = 0; i < limit; i++) {
    const length = receiveFromSocket(fd, buffer, buffer.length, messageFlag.doNotWait)
    if (length === errno.again) break
    if (length < 0) {
      handlers.touched(undefined)
      // The waiting events are older than the lost ones, so they must not be applied after the next dump.
      limit = maxQueuedDatagrams
      continue
    }
    for (const event of splitNetlinkMessages(buffer.subarray(0, length))) {
      handlers.touched(event)
      const index = event.type === netlinkType.delLink ? readDeletedLinkIndex(event.body) : undefined
      if (index !== undefined) removed.push(index)
    }
  }
  return removed
}
