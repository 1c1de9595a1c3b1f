import type { NetworkInterface } from "../../common/host-network.ts"
import { type IpFamily, getIpFamily, type Ip, parseIp, isIpv6LinkLocal } from "../../protocols/ip.ts"
import type { ProbeLink } from "./context.ts"
import type { AnnouncingNode } from "./messages.ts"
import { findSourceAddress } from "./resolver.ts"

const maxLinks = 4

/** Selects the interfaces on which this node sends ARP or NDP probes for the address. */
export function selectProbeLinks(
  address: Ip,
  links: readonly ProbeLink[],
  leader: AnnouncingNode | undefined,
): readonly ProbeLink[] {
  const family = getIpFamily(address)
  const eligible = links.filter(
    (link) => link.canAnnounce && (family === "ipv4" || link.addresses.some((own) => own.address.includes(":"))),
  )
  // Use the interfaces that the L2Advertisement names, if any. They are assumed to have the same names on all nodes.
  const named = eligible.filter(({ name }) => leader?.interfaces?.includes(name) ?? true)
  // Prefer the first interface whose subnet contains the address.
  const inSubnet = [...named, ...eligible].find((link) => findSourceAddress(link, address) !== undefined)
  if (inSubnet !== undefined) return [inSubnet]
  if (leader === undefined) return []
  // Find the interfaces that share a subnet with the node that announces the address.
  const shared = named.filter((link) => findLeaderAddress(link, family, leader) !== undefined)
  if (leader.interfaces !== undefined || shared.length === 0) return named.slice(0, maxLinks)
  // Also probe on interfaces that have no routable IP address, such as a VLAN that carries only Service traffic.
  const unnumbered = named.filter(({ addresses }) => addresses.every((own) => isIpv6LinkLocal(own.address)))
  return [...shared, ...unnumbered].slice(0, maxLinks)
}

/** Returns an IP address of the announcing node. Only addresses in a subnet of this node's `localInterface` qualify. */
export const findLeaderAddress = (
  localInterface: Pick<NetworkInterface, "addresses">,
  family: IpFamily,
  announcingNode: AnnouncingNode | undefined,
): Ip | undefined =>
  announcingNode?.addresses
    .flatMap((text) => parseIp(text) ?? [])
    .find((ip) => getIpFamily(ip) === family && findSourceAddress(localInterface, ip) !== undefined)
