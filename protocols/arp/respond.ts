import { type ResponderTable, findDropReason } from "../ethernet/answers.ts"
import { decodeFrame, etherTypes, type TruncatedError } from "../ethernet/frame.ts"
import { broadcastMac, isGroupMac, areBytesEqual } from "../ethernet/mac.ts"
import type { Ip } from "../ip.ts"
import { type ArpError, buildArpFrame, decodeArp, arpOperations } from "./packet.ts"

/** The reasons for not replying to an ARP frame. */
type ArpDropReason =
  | { readonly reason: "malformed"; readonly error: ArpError | TruncatedError }
  | { readonly reason: "ether-type"; readonly actual: number }
  /** The ARP packet is not a request. It is a reply, or has an unknown operation code. */
  | { readonly reason: "arp-reply"; readonly operation: number }
  /** The frame's source is this interface's own MAC, so the frame was looped back or spoofed. */
  | { readonly reason: "own-frame" }
  /** The sender MAC is multicast or zero, so a reply would be flooded. */
  | { readonly reason: "group-sender"; readonly senderMac: Uint8Array }
  /** The frame is addressed to another host, and was received in promiscuous mode. */
  | { readonly reason: "ethernet-destination"; readonly destination: Uint8Array }
  /** The ARP request asks for an address that this node does not announce. */
  | { readonly reason: "ip-not-announced"; readonly target: Ip }
  /** This node announces the ARP request's target address, but not on the interface that received the request. */
  | { readonly reason: "announced-on-other-interface"; readonly target: Ip }

export type ArpVerdict =
  | {
      readonly decision: "reply"
      readonly target: Ip
      readonly senderIp: Ip
      /** The MAC of the requesting host. It shares memory with the request frame. */
      readonly senderMac: Uint8Array
      /** The encoded reply. It shares no memory with the request. */
      readonly frame: Uint8Array
    }
  | ({ readonly decision: "drop" } & ArpDropReason)

const zeroMac = new Uint8Array(6)

/**
 * Decides whether the interface with this MAC replies to an ARP frame, and builds the reply (RFC 826, "Packet
 * Reception"). ARP Probes and Announcements (RFC 5227) are treated like other requests. Never throws.
 */
export function respondToArp(request: Uint8Array, mac: Uint8Array, announcedAddresses: ResponderTable): ArpVerdict {
  const frame = decodeFrame(request)
  if (!frame.ok) return { decision: "drop", reason: "malformed", error: frame.error }
  const { destination, source, etherType, payload } = frame.value
  if (etherType !== etherTypes.arp) return { decision: "drop", reason: "ether-type", actual: etherType }
  const packet = decodeArp(payload)
  if (!packet.ok) return { decision: "drop", reason: "malformed", error: packet.error }
  const { operation, senderMac, senderIp, targetIp: target } = packet.value
  if (operation !== arpOperations.request) return { decision: "drop", reason: "arp-reply", operation }
  if (!areBytesEqual(destination, broadcastMac) && !areBytesEqual(destination, mac)) {
    return { decision: "drop", reason: "ethernet-destination", destination }
  }
  if (areBytesEqual(source, mac) || areBytesEqual(senderMac, mac)) return { decision: "drop", reason: "own-frame" }
  if (isGroupMac(senderMac) || areBytesEqual(senderMac, zeroMac)) {
    return { decision: "drop", reason: "group-sender", senderMac }
  }
  const dropReason = findDropReason(announcedAddresses, target)
  if (dropReason !== undefined) return { decision: "drop", reason: dropReason, target }
  const reply = {
    operation: arpOperations.reply,
    senderMac: announcedAddresses.getOwnerMac?.(target) ?? mac,
    senderIp: target,
    targetMac: senderMac,
    targetIp: senderIp,
  }
  return { decision: "reply", target, senderIp, senderMac, frame: buildArpFrame(senderMac, mac, reply) }
}
