// A "burst" is the series of gratuitous ARP or NDP packets that draws the clients of an address to an interface (`bursts.ts`).
// A second card that comes up in the same network, such as Wi-Fi beside a cable, "holds" its burst back. The burst would take the
// clients from the card with the gossip address, which is known to work, to one that may be slower or may not forward at all.
//
// The hold ends when:
// - the gossip card has been down for the detection time and `takeoverMs`, or has received nothing for `takeoverMs`,
// - the second card gets the gossip address, the gossip card's MAC, or a narrower subnet of the address,
// - the L2Advertisement names its interfaces,
// - the address moves away and back, or the node must call its clients back from another node,
// - a heartbeat hands the address back, because the watch asks for no recall while it believes that the first burst runs.
//
// Only the gossip card defends a held address. These simpler rules do harm:
// - No heartbeats on an interface without a subnet. It then answers out of turn, and a VLAN loses its failover.
// - Only one card of a subnet announces. The silent card may be the one that learns of a split.
// - A gap in the gossip card's address ends the hold. The clients then go to the wrong card for good.
import type { NetworkInterface } from "../../common/host-network.ts"
import { formatMac } from "../../protocols/ethernet/mac.ts"
import type { Heartbeat } from "../../protocols/heartbeat/message.ts"
import type { Ip } from "../../protocols/ip.ts"
import { type Prefix, prefixContains } from "../../protocols/prefix.ts"
import type { Layer2Address, LivenessConfig } from "./messages.ts"
import { getLinkPrefixes } from "./subnets.ts"

/** The interface that has the gossip address, or had it last. */
export interface GossipCard {
  readonly name: string
  readonly mac: string
  /** Its subnets when it last had the gossip address. */
  readonly subnets: readonly Prefix[]
  /** Set once the card has stopped answering or receiving: the monotonic time until which it still counts. */
  readonly expiresMs?: number
}

/** What the root actor knows of this node's links and addresses. */
interface NodeView {
  readonly gossipCard: GossipCard | undefined
  readonly livenessConfig: LivenessConfig | undefined
  readonly links: readonly NetworkInterface[]
  readonly answering: ReadonlyMap<string, { readonly link: NetworkInterface }>
  readonly monitoredNodes: ReadonlyMap<string, { readonly isDeaf?: true }>
  readonly table: { readonly entries: ReadonlyMap<Ip, Layer2Address> }
}

/** Another node serves the clients better than one that has lost its gossip card, and gets this long to take over. */
const takeoverMs = 3000

/** Returns the gossip card after a change of the links or the gossip address. Returns undefined once it no longer counts as up. */
export function findGossipCard(
  { gossipCard: before, livenessConfig, links, answering, monitoredNodes }: NodeView,
  nowMs: number,
): GossipCard | undefined {
  const owner = links.find(({ addresses }) =>
    addresses.some(({ address }) => address === livenessConfig?.gossipAddress),
  )
  // A network manager may remove the address for a moment, and the card works on.
  const name = owner?.name ?? before?.name
  const link = name === undefined || monitoredNodes.get(name)?.isDeaf ? undefined : answering.get(name)?.link
  const subnets = owner === undefined ? (before?.subnets ?? []) : getLinkPrefixes(owner)
  if (link !== undefined) return { name: link.name, mac: formatMac(link.mac), subnets }

  if (before === undefined) return undefined
  const { expiresMs = nowMs + takeoverMs } = before
  return nowMs < expiresMs ? { ...before, expiresMs } : undefined
}

/** Returns true while `link` may go on holding back its burst and its reminders for an address. */
export function shouldHold(
  link: NetworkInterface,
  gossipCard: GossipCard | undefined,
  ip: Ip,
  address: Layer2Address | undefined,
): boolean {
  if (gossipCard === undefined || gossipCard.mac === formatMac(link.mac)) return false
  if (address?.role !== "own" || address.interfaces !== "all") return false

  // A hold begins only within a subnet of the gossip card. If the card loses that subnet later, the hold goes on.
  const gossipLength = findPrefixLength(gossipCard.subnets, ip) ?? Infinity
  // A link without a subnet for the address shows no sign of clients, so it holds back too.
  const linkLength = findPrefixLength(getLinkPrefixes(link), ip) ?? 0
  // A narrower subnet shows that the clients are on this link. DHCP may supply it long after the link came up.
  return linkLength <= gossipLength
}

/** Returns the addresses that a link holds back when it comes up. */
export function listHeldAddresses({ gossipCard, table }: NodeView, link: NetworkInterface): readonly Ip[] {
  if (gossipCard === undefined || gossipCard.expiresMs !== undefined) return []
  const isHeld = (ip: Ip) =>
    findPrefixLength(gossipCard.subnets, ip) !== undefined && shouldHold(link, gossipCard, ip, table.entries.get(ip))
  return [...table.entries.keys()].filter(isHeld)
}

/** Returns the addresses that a heartbeat gives back to the node `self`. Their clients may still use the sender's MAC. */
export const listReturnedAddresses = ({ to, addresses }: Heartbeat, self: string | undefined): readonly Ip[] =>
  to === self ? addresses.filter(({ kind }) => kind === "hands-over" || kind === "stopped").map(({ ip }) => ip) : []

/** Returns the prefix length of the narrowest subnet that contains the address, or undefined if none does. */
function findPrefixLength(subnets: readonly Prefix[], ip: Ip): number | undefined {
  const lengths = subnets.filter((subnet) => prefixContains(subnet, ip)).map(({ length }) => length)
  return lengths.length > 0 ? Math.max(...lengths) : undefined
}
