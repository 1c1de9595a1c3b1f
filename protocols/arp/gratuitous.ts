import { broadcastMac } from "../ethernet/mac.ts"
import type { Ip } from "../ip.ts"
import { buildArpFrame, arpOperations } from "./packet.ts"

/**
 * Encodes gratuitous ARP as a broadcast request (RFC 5227 §3) and a broadcast reply, because some hosts learn only from
 * replies. As in MetalLB, the target hardware address is the broadcast address.
 */
export function buildGratuitousArpFrames(mac: Uint8Array, ip: Ip): readonly [Uint8Array, Uint8Array] {
  const buildFrame = (operation: number) =>
    buildArpFrame(broadcastMac, mac, { operation, senderMac: mac, senderIp: ip, targetMac: broadcastMac, targetIp: ip })
  return [buildFrame(arpOperations.request), buildFrame(arpOperations.reply)]
}
