import { type Family, familyOf, type Ip, parseIp } from "../../protocols/ip.ts"
import type { ProbeLink } from "./context.ts"
import type { AnnouncingNode } from "./messages.ts"
import { ownAddress } from "./resolver.ts"

const maxLinks = 4

/**
 * Selects the interfaces on which clients would resolve the address. That is the first interface in its subnet, if there is one.
 * Otherwise it is every interface that the L2Advertisement names; or the segment of the announcing node and every interface
 * without an address, such as a VLAN that only carries Service traffic. Interfaces have the same names on all nodes.
 */
export function linksFor(
  address: Ip,
  links: readonly ProbeLink[],
  leader: AnnouncingNode | undefined,
): readonly ProbeLink[] {
  const family = familyOf(address)
  const able = links.filter(
    (link) => link.canAnnounce && (family === "ipv4" || link.addresses.some((own) => own.address.includes(":"))),
  )
  const named = able.filter(({ name }) => leader?.interfaces?.includes(name) ?? true)
  const inSubnet = [...named, ...able].find((link) => ownAddress(link, address) !== undefined)
  if (inSubnet !== undefined) return [inSubnet]
  if (leader === undefined) return []
  const shared = named.filter((link) => leaderOn(link, family, leader) !== undefined)
  if (leader.interfaces !== undefined || shared.length === 0) return named.slice(0, maxLinks)
  const unnumbered = named.filter(({ addresses }) => addresses.every((own) => /^fe[89ab]/.test(own.address)))
  return [...shared, ...unnumbered].slice(0, maxLinks)
}

/** The leader's own address in a subnet of that link. */
export const leaderOn = (
  link: Pick<ProbeLink, "addresses">,
  family: Family,
  leader: AnnouncingNode | undefined,
): Ip | undefined =>
  leader?.addresses
    .flatMap((text) => parseIp(text) ?? [])
    .find((ip) => familyOf(ip) === family && ownAddress(link, ip) !== undefined)
