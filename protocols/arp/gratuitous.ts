import { broadcastMac } from "../ethernet/mac.ts"
import type { Ip } from "../ip.ts"
import { arpFrame, operations } from "./packet.ts"

/**
 * Encodes gratuitous ARP as a broadcast request (RFC 5227 §3) and a broadcast reply, because some hosts learn only from
 * replies. As in MetalLB, the target hardware address is the broadcast address.
 */
export function gratuitousFrames(mac: Uint8Array, ip: Ip): readonly [Uint8Array, Uint8Array] {
  const frame = (operation: number) =>
    arpFrame(broadcastMac, mac, { operation, senderMac: mac, senderIp: ip, targetMac: broadcastMac, targetIp: ip })
  return [frame(operations.request), frame(operations.reply)]
}
