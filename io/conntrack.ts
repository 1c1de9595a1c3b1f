// Reads and deletes conntrack entries. The numbers are those of linux/netfilter/nfnetlink_conntrack.h.
import { toChunks } from "../common/collections.ts"
import type { PassTableApi, TrackedState } from "../common/pass-table.ts"
import { err } from "../common/result.ts"
import { formatAddress } from "./ip-address.ts"
import { addressFamily, messageFlag, netlinkFlag, netlinkNetfilter } from "./linux.ts"
import { listNetlinkAttributes, readNestedAttribute } from "./netlink.ts"
import { scanNetlink, withNetlinkSocket } from "./netlink-socket.ts"
import { type Attributes, encodeNetfilterMessage, toAttributes } from "./netfilter.ts"
import { type SyscallResult, syscallSuccess, toSyscallFailure } from "./outcome.ts"
import { sendOnSocket } from "./system-calls.ts"

const messageTypes = { get: (1 << 8) | 1, delete: (1 << 8) | 2 }
/** The attributes of an entry. */
export const entryFields = {
  original: 1,
  reply: 2,
  status: 3,
  protocol: 4,
  id: 12,
  zone: 18,
  filter: 25,
  statusMask: 26,
}
const deletionsPerDatagram = 200

/**
 * Calls `visit` with the attributes of each entry, and then deletes those for which it has returned `delete`. An old kernel ignores
 * `filters`. Needs CAP_NET_ADMIN.
 */
export function visitEntries(
  family: "ipv4" | "ipv6",
  filters: Attributes,
  visit: (entry: Uint8Array) => "keep" | "delete" | "stop",
): SyscallResult<void> {
  const deletions: Uint8Array[] = []
  function onEntry(body: DataView): boolean {
    const entry = toAttributes(body)
    const verdict = visit(entry)
    if (verdict !== "delete") return verdict === "keep"
    // With its ID, the deletion cannot hit a later connection from the same port. Without a tuple, it would empty conntrack.
    const { original, id, zone } = entryFields
    const names = Object.fromEntries(
      listNetlinkAttributes(entry).filter(([type]) => [original, id, zone].includes(type)),
    )
    if (original in names) deletions.push(encodeNetfilterMessage(messageTypes.delete, addressFamily[family], names))
    return true
  }
  const request = encodeNetfilterMessage(messageTypes.get, addressFamily[family], filters, netlinkFlag.dump)
  const scanned = withNetlinkSocket((fd) => scanNetlink(fd, request, onEntry, "conntrack"), netlinkNetfilter)
  return scanned.ok && deletions.length > 0
    ? withNetlinkSocket((fd) => sendAll(fd, deletions), netlinkNetfilter)
    : scanned
}

/** Reads no replies: the kernel sends one only for an entry that has gone meanwhile. */
function sendAll(fd: number, messages: readonly Uint8Array[]): SyscallResult<void> {
  for (const some of toChunks(messages, deletionsPerDatagram)) {
    const datagram = Buffer.concat(some)
    const sent = sendOnSocket(fd, datagram, datagram.length, messageFlag.noSignal)
    if (sent < 0) return toSyscallFailure("cannot delete conntrack entries", sent)
  }
  return syscallSuccess
}

const paths = {
  tcpState: [entryFields.protocol, 1, 1],
  status: [entryFields.status],
  ipv4: { source: [1, 1, 1], destination: [1, 1, 2], replySource: [2, 1, 1] },
  ipv6: { source: [1, 1, 3], destination: [1, 1, 4], replySource: [2, 1, 3] },
} as const
/** By the numbers of linux/netfilter/nf_conntrack_tcp.h. */
const tcpStates: Readonly<Record<number, TrackedState>> = {
  3: "established",
  4: "closing",
  5: "closing",
  6: "closing",
  7: "closed",
  8: "closed",
}
/** An entry without this flag may stem from a single stray packet. */
const assuredFlag = 4
/** More would hold the thread for seconds. */
const maxEntries = 500_000

/** See `PassTableApi.scanConnections`. */
export function scanConnections(
  family: "ipv4" | "ipv6",
  visit: Parameters<PassTableApi["scanConnections"]>[0],
): SyscallResult<void> {
  let entries = 0
  const filters = { [entryFields.status]: assuredFlag, [entryFields.statusMask]: assuredFlag }
  const scanned = visitEntries(family, filters, (entry) => {
    if (++entries > maxEntries) return "stop"
    const read = (path: readonly number[]) => readNestedAttribute(entry, ...path) ?? new Uint8Array(4)
    const state = tcpStates[read(paths.tcpState)[0] ?? 0]
    if (state === undefined || ((read(paths.status)[3] ?? 0) & assuredFlag) === 0) return "keep"
    const { source, destination, replySource } = paths[family]
    const isTranslated = Buffer.compare(read(destination), read(replySource)) !== 0
    return visit(formatAddress(read(source)), formatAddress(read(destination)), state, isTranslated) ? "delete" : "keep"
  })
  return entries > maxEntries ? err({ code: "E2BIG", message: `conntrack has over ${maxEntries} entries` }) : scanned
}
