import { existsSync, readFileSync } from "node:fs"
import { networkInterfaces } from "node:os"
import type { HostNetworkConfigReader } from "../common/host-network.ts"
import { errno, addressFamily, netlinkType } from "./linux.ts"
import { listNeighbors } from "./neighbors.ts"
import { queryNetlink, dumpNetlink, enableStrictChecking, withNetlinkSocket } from "./netlink-socket.ts"
import { encodeInputRouteLookup, decodeHostRoute, encodeRouteDump } from "./netlink-routes.ts"
import { type SyscallResult, syscallError } from "./outcome.ts"
import { createKernelRoutingApi } from "./routing.ts"
import { readTcpCounters } from "./tcp-counters.ts"
import { listDefaultRoutes } from "./default-routes.ts"

/** Reads the host's network configuration. Needs no capability. */
export const hostNetworkReader: HostNetworkConfigReader = {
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
  isForwarding(interfaceName, family) {
    const isOn = (path: string) => Number(readFileSync(`/proc/sys/net/${family}/conf/${path}`, "utf8")) !== 0
    try {
      if (family === "ipv4") return isOn(`${interfaceName}/forwarding`)
      // For IPv6, an interface's `forwarding` only selects its role in NDP. Linux 6.17 added `force_forwarding`.
      const forced = `${interfaceName}/force_forwarding`
      return isOn("all/forwarding") || (existsSync(`/proc/sys/net/ipv6/conf/${forced}`) && isOn(forced))
    } catch {
      return undefined
    }
  },
  neighbors: (limit) => listNeighbors(undefined, limit),
  listRoutes: (limit) =>
    withNetlinkSocket((fd) => {
      enableStrictChecking(fd)
      return dumpNetlink(
        fd,
        encodeRouteDump(addressFamily.ipv4, anyProtocol),
        netlinkType.newRoute,
        decodeHostRoute,
        "routes",
        limit,
      )
    }),
  defaultRoutes: listDefaultRoutes,
  addresses: () =>
    Object.entries(networkInterfaces()).flatMap(([device, all = []]) =>
      all.map(({ address, cidr }) => ({ address, device, ...(cidr && { cidr }) })),
    ),
  accepts,
  reach: (address, vrf) => createKernelRoutingApi(anyProtocol).reach(address, vrf),
  tcpCounters: readTcpCounters,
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
  const request = encodeInputRouteLookup(from, to, interfaceIndex)
  if (request === undefined) return syscallError(operation, errno.invalid)
  const response = withNetlinkSocket((fd) => queryNetlink(fd, request, netlinkType.newRoute, operation))
  if (response.ok) return { ok: true, value: true }
  // If the reverse path filter rejects the packet, the lookup fails with EINVAL since Linux 6.14, and with EXDEV before.
  return ["EINVAL", "EXDEV"].includes(response.error.code) ? { ok: true, value: false } : response
}
