import { encodeFrame, etherTypes } from "../ethernet/frame.ts"
import { type Ip, ipToBytes } from "../ip.ts"
import { computeIcmpv6Checksum } from "./checksum.ts"
import { allNodesMulticast, toMulticastMac } from "./groups.ts"
import { ipv6HeaderLength, ndpMessageTypes, icmpv6NextHeader, ndpOptionTypes } from "./iana.ts"

/** A Neighbor Advertisement with the Target Link-Layer Address option (RFC 4861 §4.4). The Router flag is never set. */
export interface NeighborAdvertisement {
  readonly source: Ip
  readonly destination: Ip
  readonly target: Ip
  readonly targetMac: Uint8Array
  /** The Solicited flag. It must be false for a multicast destination. */
  readonly solicited: boolean
  /** The Override flag, which replaces existing cache entries. */
  readonly override: boolean
}

const messageLength = 32

/** Encodes a Neighbor Advertisement as a 72-byte IPv6 packet. */
function encodeAdvertisement(advertisement: NeighborAdvertisement): Uint8Array {
  const { source, destination, target, targetMac, solicited, override } = advertisement
  const packet = new Uint8Array(ipv6HeaderLength + messageLength)
  const view = new DataView(packet.buffer)
  view.setUint8(0, 6 << 4)
  view.setUint16(4, messageLength)
  view.setUint8(6, icmpv6NextHeader)
  view.setUint8(7, 255)
  const from = ipToBytes(source)
  const to = ipToBytes(destination)
  packet.set(from, 8)
  packet.set(to, 24)
  const message = packet.subarray(ipv6HeaderLength)
  message[0] = ndpMessageTypes.neighborAdvertisement
  message[4] = (solicited ? 0x40 : 0) | (override ? 0x20 : 0)
  message.set(ipToBytes(target), 8)
  message[24] = ndpOptionTypes.targetLinkLayerAddress
  message[25] = 1
  message.set(targetMac, 26)
  view.setUint16(ipv6HeaderLength + 2, computeIcmpv6Checksum(from, to, message))
  return packet
}

/** Encodes a Neighbor Advertisement in an Ethernet frame. */
export const buildAdvertisementFrame = (destination: Uint8Array, advertisement: NeighborAdvertisement): Uint8Array =>
  encodeFrame({
    destination,
    source: advertisement.targetMac,
    etherType: etherTypes.ipv6,
    payload: encodeAdvertisement(advertisement),
  })

/** Encodes an unsolicited Neighbor Advertisement to all nodes, which updates their caches (RFC 4861 §7.2.6). */
export const buildUnsolicitedFrame = (mac: Uint8Array, ip: Ip): Uint8Array =>
  buildAdvertisementFrame(toMulticastMac(allNodesMulticast), {
    source: ip,
    destination: allNodesMulticast,
    target: ip,
    targetMac: mac,
    solicited: false,
    override: true,
  })
