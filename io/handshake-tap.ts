import type { TappedPacket } from "../common/host-network.ts"
import { compileHandshakeFilter } from "./capture-filter.ts"
import { addressFamily, etherType, messageFlag, packetOption, socketLevel, socketType } from "./linux.ts"
import type { SyscallResult } from "./outcome.ts"
import { attachFilter, bindTo, enlargeReceiveBuffer } from "./packet-socket.ts"
import type { PollLoop } from "./poll-loop.ts"
import { openSocket } from "./socket.ts"
import { getsockopt, receiveFromAddress } from "./system-calls.ts"

/** Room for an IP and a TCP header with all options. */
const headerBytes = 120
const maxPacketsPerRead = 256
const allInterfaces = 0
/** Values of `sll_pkttype` (packet(7)). */
const packetType = { host: 0, outgoing: 4 }

/** Implements `PacketSocketApi.tapHandshakes`. Needs CAP_NET_RAW. */
export function openHandshakeTap(
  loop: PollLoop,
  address: string,
  onPacket: (packet: TappedPacket) => void,
): SyscallResult<() => number> {
  // A datagram socket strips the link's header, so that a VPN's interface, which has none, looks like Ethernet.
  const type = socketType.datagram | socketType.nonBlocking | socketType.closeOnExec
  const opened = openSocket(loop.descriptors, addressFamily.packet, type, 0)
  if (!opened.ok) return opened
  const fd = opened.value

  enlargeReceiveBuffer(fd)
  const failed = attachFilter(fd, compileHandshakeFilter(address)) ?? bindTo(fd, allInterfaces, etherType.all)
  if (failed !== undefined) {
    loop.descriptors.close(fd)
    return failed
  }

  const bytes = new Uint8Array(headerBytes)
  // A struct sockaddr_ll, and its length.
  const from = Buffer.alloc(20)
  const fromLength = Buffer.alloc(4)
  let readCount = 0
  function read() {
    for (let i = 0; i < maxPacketsPerRead; i++) {
      fromLength.writeUInt32LE(from.length)
      const length = receiveFromAddress(fd, bytes, bytes.length, messageFlag.doNotWait, from, fromLength)
      if (length < 0) return
      readCount++
      const isOutgoing = from[10] === packetType.outgoing
      if (isOutgoing || from[10] === packetType.host)
        onPacket({ bytes: bytes.subarray(0, length), interfaceIndex: from.readInt32LE(4), isOutgoing })
    }
  }
  const unwatch = loop.add(fd, read)

  function close() {
    const counts = readStatistics(fd)
    read()
    unwatch()
    loop.descriptors.closeInBackground(fd)
    // Without the kernel's counts, nothing proves that no packet was missed.
    return counts === undefined ? 1 : counts.dropped + Math.max(0, counts.queued - readCount)
  }
  return { ok: true, value: close }
}

/** Reads and resets the socket's struct tpacket_stats, whose `tp_packets` includes the drops. */
function readStatistics(fd: number): { readonly queued: number; readonly dropped: number } | undefined {
  const stats = Buffer.alloc(8)
  const length = Uint8Array.of(stats.length, 0, 0, 0)
  if (getsockopt(fd, socketLevel.packet, packetOption.statistics, stats, length) < 0) return undefined
  const dropped = stats.readUInt32LE(4)
  return { queued: stats.readUInt32LE(0) - dropped, dropped }
}
