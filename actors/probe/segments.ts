import { type IpFamily, getIpFamily, type Ip, parseIp, isIpv6LinkLocal } from "../../protocols/ip.ts"
import type { InterfaceWithAnnounceEligibility } from "./context.ts"
import type { AnnouncingNode } from "./messages.ts"
import { findOwnAddressInSameSubnet } from "./resolver.ts"

const maxLinks = 4

/**
 * Selects the interfaces on which clients would resolve the address. The first rule that matches applies:
 * 1. The first interface in the address's subnet.
 * 2. The interfaces that the L2Advertisement names. They are assumed to have the same names on all nodes.
 * 3. The segment of the announcing node, and interfaces without an address, such as a VLAN for Service traffic.
 */
export function selectDiagnosticProbeInterfaces(
  address: Ip,
  links: readonly InterfaceWithAnnounceEligibility[],
  leader: AnnouncingNode | undefined,
): readonly InterfaceWithAnnounceEligibility[] {
  const family = getIpFamily(address)
  const eligible = links.filter(
    (link) => link.canAnnounce && (family === "ipv4" || link.addresses.some((own) => own.address.includes(":"))),
  )
  const named = eligible.filter(({ name }) => leader?.interfaces?.includes(name) ?? true)
  const inSubnet = [...named, ...eligible].find((link) => findOwnAddressInSameSubnet(link, address) !== undefined)
  if (inSubnet !== undefined) return [inSubnet]
  if (leader === undefined) return []
  const shared = named.filter((link) => findAnnouncingNodeIpInLocalSubnet(link, family, leader) !== undefined)
  if (leader.interfaces !== undefined || shared.length === 0) return named.slice(0, maxLinks)
  const unnumbered = named.filter(({ addresses }) => addresses.every((own) => isIpv6LinkLocal(own.address)))
  return [...shared, ...unnumbered].slice(0, maxLinks)
}

/** Returns the IP address of the announcing node that is in a subnet of this node's interface `link`, if there is one. */
export const findAnnouncingNodeIpInLocalSubnet = (
  link: Pick<InterfaceWithAnnounceEligibility, "addresses">,
  family: IpFamily,
  leader: AnnouncingNode | undefined,
): Ip | undefined =>
  leader?.addresses
    .flatMap((text) => parseIp(text) ?? [])
    .find((ip) => getIpFamily(ip) === family && findOwnAddressInSameSubnet(link, ip) !== undefined)
