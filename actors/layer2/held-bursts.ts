// An interface that comes up leaves the clients on the card with the gossip address, because only that card is known to work.
import type { NetworkInterface } from "../../common/host-network.ts"
import { formatMac } from "../../protocols/ethernet/mac.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Layer2Address, LivenessConfig } from "./messages.ts"
import type { SharedLayer2Resources } from "./node-resources.ts"

/** The interface that has the gossip address, or had it last. */
export interface GossipCard {
  readonly name: string
  readonly mac: string
  /** Set once the card has stopped answering: the monotonic time until which it still counts. */
  readonly expiresMs?: number
}

/** What the root actor knows of this node's links and addresses. */
interface NodeView {
  readonly gossipCard: GossipCard | undefined
  readonly livenessConfig: LivenessConfig | undefined
  readonly links: readonly NetworkInterface[]
  readonly answering: ReadonlyMap<string, { readonly link: NetworkInterface }>
  readonly table: { readonly entries: ReadonlyMap<Ip, Layer2Address> }
  readonly resources: Pick<SharedLayer2Resources, "findLinks">
}

/** Another node serves the clients better than one that has lost its gossip card, and gets this long to take over. */
const takeoverMs = 3000

/** Returns the gossip card after a change of the links or the gossip address. Returns undefined once it no longer counts as up. */
export function findGossipCard(
  { gossipCard: before, livenessConfig, links, answering }: NodeView,
  nowMs: number,
): GossipCard | undefined {
  const owner = links.find(({ addresses }) =>
    addresses.some(({ address }) => address === livenessConfig?.gossipAddress),
  )
  // A network manager may remove the address for a moment, and the card works on.
  const name = owner?.name ?? before?.name
  const link = name === undefined ? undefined : answering.get(name)?.link
  if (link !== undefined) return { name: link.name, mac: formatMac(link.mac) }

  if (before === undefined) return undefined
  const { expiresMs = nowMs + takeoverMs } = before
  return nowMs < expiresMs ? { ...before, expiresMs } : undefined
}

/** Returns true while `link` may go on holding back its burst and its reminders for an address. */
export const shouldHold = (
  link: NetworkInterface,
  gossipCard: GossipCard | undefined,
  address: Layer2Address | undefined,
): boolean =>
  gossipCard !== undefined &&
  gossipCard.mac !== formatMac(link.mac) &&
  address?.role === "own" &&
  address.interfaces === "all"

/** Returns the addresses that a link holds back when it comes up. */
export function listHeldAddresses({ gossipCard, table, resources }: NodeView, link: NetworkInterface): readonly Ip[] {
  const isHeld = (ip: Ip) =>
    shouldHold(link, gossipCard, table.entries.get(ip)) &&
    resources.findLinks(ip).some((name) => name === gossipCard?.name)
  return [...table.entries.keys()].filter(isHeld)
}
