import type { DatagramMetadata } from "../../common/host-network.ts"
import type { BfdDecodeError, BfdPacket } from "../../protocols/bfd/packet.ts"

/** The fields that are used to find the BFD session to which a received packet belongs. */
export interface DemuxEntry<SessionRef> {
  readonly owner: SessionRef
  readonly discriminator: number
  readonly peer: string
  readonly local?: string
  readonly interface?: string
  readonly vrf?: string
  readonly multihop: boolean
  readonly minimumTtl: number
}

export interface DemuxTable<SessionRef> {
  readonly byDiscriminator: ReadonlyMap<number, DemuxEntry<SessionRef>>
  readonly byPeer: ReadonlyMap<string, readonly DemuxEntry<SessionRef>[]>
}

export type BfdDropReason = BfdDecodeError["kind"] | "ttl" | "no-session"

export const buildDemuxTable = <SessionRef>(targets: readonly DemuxEntry<SessionRef>[]): DemuxTable<SessionRef> => ({
  byDiscriminator: new Map(targets.map((target) => [target.discriminator, target])),
  byPeer: Map.groupBy(targets, ({ peer }) => peer),
})

export interface BfdPacketInfo extends Omit<DatagramMetadata, "interfaceIndex"> {
  readonly from: string
  /** The name of the receiving interface, or undefined if it is not known. */
  readonly interface: string | undefined
  /** The VRF of the socket that got the packet. */
  readonly vrf: string | undefined
  readonly multihop: boolean
}

/** Returns the BFD session that a received Control packet belongs to, or the reason to drop the packet. */
export function demultiplex<SessionRef>(
  lookupTable: DemuxTable<SessionRef>,
  packet: BfdPacket,
  packetInfo: BfdPacketInfo,
): DemuxEntry<SessionRef> | BfdDropReason {
  // A single-hop BFD packet must have TTL 255 (RFC 5881 §5).
  if (!packetInfo.multihop && packetInfo.ttl !== 255) return "ttl"
  // Accept a BFD Down packet with an unknown discriminator. This deviates from RFC 5880 §6.8.6 to work with FRR.
  const isInitial = packet.yourDiscriminator === 0 || packet.state === "down"
  // Look up the BFD session by Your Discriminator, or else by addresses and interface (RFC 5880 §6.3, RFC 5881 §3,
  // RFC 5883 §4).
  const target =
    lookupTable.byDiscriminator.get(packet.yourDiscriminator) ??
    // If a Down packet's discriminator is unknown, find the BFD session by the packet's IP addresses. A local session
    // gets a new discriminator when it restarts, but an FRR peer keeps sending the old one after AdminDown. A passive
    // session never sends first, so it would stay down if these packets were dropped.
    (isInitial ? findByAddress(lookupTable, packetInfo) : undefined)
  if (target === undefined || target.multihop !== packetInfo.multihop || !matchesInterface(target, packetInfo))
    return "no-session"
  // A multihop BFD packet must have at least the BFDProfile's minimum TTL (RFC 5883 §5).
  return packetInfo.multihop && packetInfo.ttl < target.minimumTtl ? "ttl" : target
}

/**
 * Returns the reason to drop an Echo packet that is addressed to this node, or undefined if this node should send it back.
 * The sender must be a single-hop BFD peer.
 */
export function checkEcho(lookupTable: DemuxTable<unknown>, packetInfo: BfdPacketInfo): BfdDropReason | undefined {
  if (packetInfo.ttl !== 255) return "ttl"
  return findByAddress(lookupTable, packetInfo) === undefined ? "no-session" : undefined
}

function findByAddress<SessionRef>(
  { byPeer }: DemuxTable<SessionRef>,
  packetInfo: BfdPacketInfo,
): DemuxEntry<SessionRef> | undefined {
  const candidates = (byPeer.get(packetInfo.from) ?? []).filter(
    (target) =>
      target.multihop === packetInfo.multihop &&
      (target.local === undefined || target.local === packetInfo.to) &&
      matchesInterface(target, packetInfo),
  )
  // If several sessions match, prefer one that is bound to an interface, a local address or both.
  const countBindings = ({ interface: device, local }: DemuxEntry<SessionRef>) =>
    Number(device !== undefined) + Number(local !== undefined)
  return candidates.toSorted((a, b) => countBindings(b) - countBindings(a))[0]
}

const matchesInterface = (target: DemuxEntry<unknown>, packetInfo: BfdPacketInfo): boolean =>
  target.vrf === packetInfo.vrf && (target.interface === undefined || target.interface === packetInfo.interface)
