import type { CancelFunction } from "../common/host-network.ts"
import { errno, addressFamily, messageFlag, netlinkGroup, netlinkRoute, netlinkType, socketType } from "./linux.ts"
import { bindNetlink } from "./netlink-socket.ts"
import { readDeletedLinkIndex, readLinkIndex, splitNetlinkMessages } from "./netlink.ts"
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
  /**
   * Called for each netlink event about an interface or its addresses, with the index of that interface.
   * The index is undefined if events were lost, so that any interface may have changed.
   */
  touched(index: number | undefined): void
  /** Called when an interface was deleted. */
  onRemoved(index: number): void
}

const bufferLength = 65536
const maxDatagramsPerRead = 64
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
  for (let i = 0; i < maxDatagramsPerRead; i++) {
    const length = receiveFromSocket(fd, buffer, buffer.length, messageFlag.doNotWait)
    if (length === errno.again) break
    if (length < 0) {
      handlers.touched(undefined)
      continue
    }
    for (const { type, body } of splitNetlinkMessages(buffer.subarray(0, length))) {
      handlers.touched(readLinkIndex(body))
      const index = type === netlinkType.delLink ? readDeletedLinkIndex(body) : undefined
      if (index !== undefined) removed.push(index)
    }
  }
  return removed
}
