import type { Looked, WayInSeen } from "../../../diagnosis/observations.ts"
import { formatMac, parseMac } from "../../../protocols/ethernet/mac.ts"
import { familyOf, type Ip, parseIp } from "../../../protocols/ip.ts"
import { openHandshakes } from "../handshakes.ts"
import { hindered, type Link, type Looking, refused, seen, together } from "../looking.ts"
import type { Leader } from "../messages.ts"
import { openNeighbourhood, ownAddress } from "../neighbourhood.ts"
import { leaderOn, linksFor } from "../segments.ts"

const findWithinMs = 300

/** Whether the node that leads accepts connections to the Service, asked from the same segment. */
export async function lookForWayIn(looking: Looking): Promise<Looked<readonly WayInSeen[]>> {
  const { subject, links } = looking
  const { leader } = subject
  if (subject.tcpPorts.length === 0) return hindered("not-applicable", "the Service has no TCP port")
  if (leader === undefined) return hindered("not-applicable", "nobody leads for it by layer 2")
  if (leader.isThisNode) return hindered("not-applicable", "this node leads: others must ask")
  const ways = subject.addresses
    .flatMap((text) => parseIp(text) ?? [])
    .flatMap((address) => linksFor(address, links, leader).map((link) => ({ address, link })))
  if (ways.length === 0) return hindered("not-known", "this node has no interface on which it could ask")
  const looked = together(await Promise.all(ways.map(({ address, link }) => knock(looking, leader, address, link))))
  return "seen" in looked ? seen(looked.seen.flat()) : looked
}

async function knock(
  { environment, subject }: Looking,
  leader: Leader,
  address: Ip,
  link: Link,
): Promise<Looked<readonly WayInSeen[]>> {
  const family = familyOf(address)
  const leaderAddress = leaderOn(link, family, leader)
  const source = leaderAddress && ownAddress(link, leaderAddress)
  if (leaderAddress === undefined || source === undefined) {
    return hindered(
      "not-known",
      `${leader.node} has no ${family === "ipv4" ? "IPv4" : "IPv6"} address on a segment of this node`,
    )
  }
  // The leader has to know our MAC before it can answer: else its kernel asks for it in the name of the service address.
  const neighbourhood = openNeighbourhood(link, family, environment)
  if (!neighbourhood.ok) return refused(neighbourhood.error)
  const found = await neighbourhood.value.find(leaderAddress, findWithinMs)
  neighbourhood.value.close()
  const mac = parseMac(found ?? (leader.macs.length === 1 ? (leader.macs[0] ?? "") : ""))
  if (mac === undefined)
    return hindered("not-known", `the MAC of ${leader.node} is not known: it does not answer for ${leaderAddress}`)
  const handshakes = openHandshakes(link, family, environment)
  if (!handshakes.ok) return refused(handshakes.error)
  try {
    const knocked = subject.tcpPorts.map(async (port): Promise<WayInSeen> => {
      const { outcome, ...rest } = await handshakes.value.begin({ source, destination: address, port, mac })
      const reached = { address, port, interface: link.name, node: leader.node, mac: formatMac(mac) }
      // Only a router brings a packet back; a host that does has not taken it for its own.
      return { ...rest, ...reached, outcome: outcome === "came-back" ? "silent" : outcome }
    })
    return seen(await Promise.all(knocked))
  } finally {
    handshakes.value.close()
  }
}
