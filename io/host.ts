import { readFileSync } from "node:fs"
import { errno, family, netlinkType } from "./linux.ts"
import { listNeighbours, type Neighbour } from "./neighbours.ts"
import { askKernel, dump, filterStrictly, withNetlink } from "./netlink-socket.ts"
import { arrivalRequest, decodeWay, routeDump, type Way } from "./netlink-routes.ts"
import { type Outcome, refusal } from "./outcome.ts"
import { type Reach, routingPort } from "./routing.ts"
import { tcpCounters } from "./tcp-counters.ts"

/** How the kernel treats IPv4 on an interface: what is in force there, `conf.all` counted in. */
export interface InterfaceSettings {
  readonly arpIgnore: number
  readonly arpAnnounce: number
  readonly rpFilter: number
  readonly proxyArp: boolean
}

/** The same shape as the environment's host port: what the kernel of this host says about itself. Needs no capability. */
export interface HostPort {
  settings(interfaceName: string): Outcome<InterfaceSettings>
  neighbours(most: number): Outcome<readonly Neighbour[]>
  ways(most: number): Outcome<readonly Way[]>
  accepts(from: string, to: string, interfaceIndex: number): Outcome<boolean>
  reach(address: string, vrf?: string): Outcome<Reach>
  tcpCounters(): ReadonlyMap<string, number>
}

export const hostPort: HostPort = {
  settings(interfaceName) {
    try {
      const larger = (name: string) => Math.max(setting("all", name), setting(interfaceName, name))
      return {
        ok: true,
        value: {
          arpIgnore: larger("arp_ignore"),
          arpAnnounce: larger("arp_announce"),
          rpFilter: larger("rp_filter"),
          proxyArp: larger("proxy_arp") > 0,
        },
      }
    } catch (error) {
      const { code = "EIO", message } = error as NodeJS.ErrnoException
      return { ok: false, error: { code, message } }
    }
  },
  neighbours: (most) => listNeighbours(undefined, most),
  /** IPv4, of all tables. */
  ways: (most) =>
    withNetlink((fd) => {
      filterStrictly(fd)
      return dump(fd, routeDump(family.ipv4, anyProtocol), netlinkType.newRoute, decodeWay, "routes", most)
    }),
  accepts,
  reach: (address, vrf) => routingPort(anyProtocol).reach(address, vrf),
  tcpCounters,
}

const anyProtocol = 0

/** ip-sysctl.rst of the kernel's documentation. */
const setting = (interfaceName: string, name: string): number =>
  Number(readFileSync(`/proc/sys/net/ipv4/conf/${interfaceName}/${name}`, "utf8"))

/**
 * Whether the kernel takes a packet of that source which comes in by that interface, or drops it because of `rp_filter`.
 * `to` is an address of this host: then no other reason is left.
 */
function accepts(from: string, to: string, interfaceIndex: number): Outcome<boolean> {
  const doing = `asking what becomes of a packet from ${from}`
  const request = arrivalRequest(from, to, interfaceIndex)
  if (request === undefined) return refusal(doing, errno.invalid)
  const asked = withNetlink((fd) => askKernel(fd, request, netlinkType.newRoute, doing))
  if (asked.ok) return { ok: true, value: true }
  // EINVAL since Linux 6.14, EXDEV before.
  return ["EINVAL", "EXDEV"].includes(asked.error.code) ? { ok: true, value: false } : asked
}
