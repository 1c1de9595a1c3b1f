import { decodeFrame, etherTypes, type TruncatedError } from "../ethernet/frame.ts"
import { broadcastMac, isGroupMac } from "../ethernet/mac.ts"
import type { NeighborClaim } from "../ethernet/claim.ts"
import type { Ip } from "../ip.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { type ArpError, buildArpFrame, decodeArp, arpOperations } from "./packet.ts"

export type ArpClaimError =
  | ArpError
  | TruncatedError
  | { readonly kind: "ether-type"; readonly actual: number }
  | { readonly kind: "operation"; readonly actual: number }
  /** The packet is an ordinary ARP request, not a gratuitous one. */
  | { readonly kind: "not-gratuitous" }
  /** An ARP Probe, whose sender has no address yet (RFC 5227 §2.1.1). */
  | { readonly kind: "probe" }

/** Decodes an ARP reply or ARP Announcement (RFC 5227 §2.3) into the sender's address and MAC. Never throws. */
export function decodeArpClaim(bytes: Uint8Array): Result<NeighborClaim, ArpClaimError> {
  const frame = decodeFrame(bytes)
  if (!frame.ok) return frame
  const { destination, etherType, payload } = frame.value
  if (etherType !== etherTypes.arp) return err({ kind: "ether-type", actual: etherType })
  const packet = decodeArp(payload)
  if (!packet.ok) return packet
  const { operation, senderIp, senderMac, targetIp } = packet.value
  if (operation === arpOperations.request) {
    if (senderIp !== targetIp) return err({ kind: "not-gratuitous" })
  } else if (operation !== arpOperations.reply) return err({ kind: "operation", actual: operation })
  if (senderIp === "0.0.0.0") return err({ kind: "probe" })
  // Equal sender and target IPs do not prove gratuitous ARP: a unicast reply can have them too. So check the destination MAC.
  return ok({ ip: senderIp, mac: senderMac, gratuitous: senderIp === targetIp && isGroupMac(destination) })
}

/**
 * Encodes an ARP request: broadcast, or unicast to `to` (RFC 1122 §2.3.2.1). Without `senderIp` it is an ARP Probe,
 * which updates no caches.
 */
export function buildArpRequestFrame(request: {
  readonly mac: Uint8Array
  readonly senderIp: Ip | undefined
  readonly target: Ip
  readonly to: Uint8Array | undefined
}): Uint8Array {
  return buildArpFrame(request.to ?? broadcastMac, request.mac, {
    operation: arpOperations.request,
    senderMac: request.mac,
    senderIp: request.senderIp ?? ("0.0.0.0" as Ip),
    targetMac: request.to ?? new Uint8Array(6),
    targetIp: request.target,
  })
}
