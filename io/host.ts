import { readFileSync } from "node:fs"
import type { HostNetworkConfigReader } from "../common/host-network.ts"
import { errno, addressFamily, netlinkMessageType } from "./linux.ts"
import { listKernelNeighbors } from "./neighbors.ts"
import { queryNetlink, dumpNetlink, enableNetlinkStrictChecking, withNetlinkSocket } from "./netlink-socket.ts"
import {
  encodeRouteLookupForReceivedPacket,
  decodeNetlinkUnicastRoute,
  encodeRouteDumpRequest,
} from "./netlink-routes.ts"
import { type SyscallResult, toSyscallFailureWithStrerrorMessage } from "./outcome.ts"
import { createKernelRoutingApi } from "./routing.ts"
import { readKernelTcpCounters } from "./tcp-counters.ts"

/** Reads the host's network configuration. Needs no capability. */
export const hostNetworkConfigReader: HostNetworkConfigReader = {
  settings(interfaceName) {
    try {
      const readEffective = (name: string) => Math.max(readSysctl("all", name), readSysctl(interfaceName, name))
      return {
        ok: true,
        value: {
          arpIgnore: readEffective("arp_ignore"),
          arpAnnounce: readEffective("arp_announce"),
          rpFilter: readEffective("rp_filter"),
          proxyArp: readEffective("proxy_arp") > 0,
        },
      }
    } catch (error) {
      const { code = "EIO", message } = error as NodeJS.ErrnoException
      return { ok: false, error: { code, message } }
    }
  },
  neighbors: (limit) => listKernelNeighbors(undefined, limit),
  /** Lists IPv4 unicast routes of all tables. */
  listRoutes: (limit) =>
    withNetlinkSocket((fd) => {
      enableNetlinkStrictChecking(fd)
      return dumpNetlink(
        fd,
        encodeRouteDumpRequest(addressFamily.ipv4, anyProtocol),
        netlinkMessageType.newRoute,
        decodeNetlinkUnicastRoute,
        "routes",
        limit,
      )
    }),
  accepts,
  reach: (address, vrf) => createKernelRoutingApi(anyProtocol).reach(address, vrf),
  tcpCounters: readKernelTcpCounters,
}

const anyProtocol = 0

/** Reads an IPv4 sysctl. See ip-sysctl.rst in the kernel's documentation. */
const readSysctl = (interfaceName: string, name: string): number =>
  Number(readFileSync(`/proc/sys/net/ipv4/conf/${interfaceName}/${name}`, "utf8"))

/**
 * Returns whether the reverse path filter (`rp_filter`) accepts a packet from `from` on the given interface.
 * @param to One of this host's addresses. Any other destination could be rejected for unrelated reasons.
 */
function accepts(from: string, to: string, interfaceIndex: number): SyscallResult<boolean> {
  const operation = `cannot check whether the kernel's reverse path filter accepts packets from ${from}`
  const request = encodeRouteLookupForReceivedPacket(from, to, interfaceIndex)
  if (request === undefined) return toSyscallFailureWithStrerrorMessage(operation, errno.invalid)
  const response = withNetlinkSocket((fd) => queryNetlink(fd, request, netlinkMessageType.newRoute, operation))
  if (response.ok) return { ok: true, value: true }
  // If the reverse path filter rejects the packet, the lookup fails with EINVAL since Linux 6.14, and with EXDEV before.
  return ["EINVAL", "EXDEV"].includes(response.error.code) ? { ok: true, value: false } : response
}
