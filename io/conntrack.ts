import { err } from "../common/result.ts"
import { formatAddress } from "./ip-address.ts"
import { addressFamily, netlinkFlag, netlinkNetfilter } from "./linux.ts"
import { readNestedAttribute } from "./netlink.ts"
import { scanNetlink, withNetlinkSocket } from "./netlink-socket.ts"
import { encodeNetfilterMessage, netfilterHeaderBytes } from "./nftables.ts"
import type { SyscallResult } from "./outcome.ts"

// The numbers are those of linux/netfilter/nfnetlink_conntrack.h.
const getEntries = (1 << 8) | 1
const paths = {
  tcpState: [4, 1, 1],
  status: [3],
  ipv4: { source: [1, 1, 1], destination: [1, 1, 2] },
  ipv6: { source: [1, 1, 3], destination: [1, 1, 4] },
} as const
const established = 3
/** An entry without this flag may stem from a single stray packet. */
const assuredFlag = 4
/** More would hold the thread for seconds. */
const maxEntries = 500_000

/** Calls `visit` with the original addresses of each established TCP connection in conntrack. Needs CAP_NET_ADMIN. */
export function scanConnections(
  family: "ipv4" | "ipv6",
  visit: (source: string, destination: string) => void,
): SyscallResult<void> {
  const request = encodeNetfilterMessage(getEntries, addressFamily[family], {}, netlinkFlag.dump)
  let entries = 0
  const onEntry = ({ buffer, byteOffset, byteLength }: DataView) => {
    const entry = new Uint8Array(buffer, byteOffset + netfilterHeaderBytes, byteLength - netfilterHeaderBytes)
    const read = (path: readonly number[]) => readNestedAttribute(entry, ...path) ?? new Uint8Array(4)
    if (read(paths.tcpState)[0] === established && ((read(paths.status)[3] ?? 0) & assuredFlag) !== 0)
      visit(formatAddress(read(paths[family].source)), formatAddress(read(paths[family].destination)))
    return ++entries <= maxEntries
  }
  const scanned = withNetlinkSocket((fd) => scanNetlink(fd, request, onEntry, "conntrack"), netlinkNetfilter)
  return entries > maxEntries ? err({ code: "E2BIG", message: `conntrack has over ${maxEntries} entries` }) : scanned
}
