import { type ResponderTable, findDropReason } from "../ethernet/answers.ts"
import { decodeFrame, etherTypes, type TruncatedError } from "../ethernet/frame.ts"
import { isGroupMac, areBytesEqual } from "../ethernet/mac.ts"
import type { Ip } from "../ip.ts"
import { buildAdvertisementFrame, buildUnsolicitedFrame } from "./advertisement.ts"
import { decodeSolicitation, type Solicitation, type SolicitationError } from "./solicitation.ts"

/** The reasons for not replying to a Neighbor Solicitation. */
type NdpDropReason =
  | { readonly reason: "malformed"; readonly error: SolicitationError | TruncatedError }
  | { readonly reason: "ether-type"; readonly actual: number }
  /** The frame's source is this interface's own MAC, so the frame was looped back or spoofed. */
  | { readonly reason: "own-frame" }
  | { readonly reason: "ethernet-destination"; readonly destination: Uint8Array }
  /** A multicast solicitation with a source address must have the Source Link-Layer Address option (RFC 4861 §4.3). */
  | { readonly reason: "no-source-ll"; readonly source: Ip }
  /** The sender MAC is multicast, so a reply would be flooded. */
  | { readonly reason: "group-sender"; readonly senderMac: Uint8Array }
  | { readonly reason: "ip-not-announced"; readonly target: Ip }
  | { readonly reason: "announced-on-other-interface"; readonly target: Ip }

export type NdpVerdict =
  | {
      readonly decision: "reply"
      readonly target: Ip
      readonly senderIp: Ip
      /** The MAC of the soliciting host. It shares memory with the request frame. */
      readonly senderMac: Uint8Array
      /** The encoded reply. It shares no memory with the request. */
      readonly frame: Uint8Array
    }
  | ({ readonly decision: "drop" } & NdpDropReason)

/** Decides whether to answer a Neighbor Solicitation, and builds the reply (RFC 4861 §7.2.3, §7.2.4). Never throws. */
export function respondToNdp(request: Uint8Array, mac: Uint8Array, announcedAddresses: ResponderTable): NdpVerdict {
  const frame = decodeFrame(request)
  if (!frame.ok) return { decision: "drop", reason: "malformed", error: frame.error }
  const { destination, source, etherType, payload } = frame.value
  if (etherType !== etherTypes.ipv6) return { decision: "drop", reason: "ether-type", actual: etherType }
  if (areBytesEqual(source, mac)) return { decision: "drop", reason: "own-frame" }
  if (!isGroupMac(destination) && !areBytesEqual(destination, mac)) {
    return { decision: "drop", reason: "ethernet-destination", destination }
  }
  const decoded = decodeSolicitation(payload)
  if (!decoded.ok) return { decision: "drop", reason: "malformed", error: decoded.error }
  const solicitation = decoded.value
  const { source: senderIp, target, sourceLinkLayer } = solicitation
  if (sourceLinkLayer === undefined && senderIp !== "::" && isGroupMac(destination)) {
    return { decision: "drop", reason: "no-source-ll", source: senderIp }
  }
  const senderMac = sourceLinkLayer ?? source
  if (isGroupMac(senderMac)) return { decision: "drop", reason: "group-sender", senderMac }
  if (areBytesEqual(senderMac, mac)) return { decision: "drop", reason: "own-frame" }
  const dropReason = findDropReason(announcedAddresses, target)
  if (dropReason !== undefined) return { decision: "drop", reason: dropReason, target }
  const reply = buildReplyFrame(solicitation, senderMac, announcedAddresses.getOwnerMac?.(target) ?? mac)
  // A switch would learn another node's MAC on this port.
  reply.set(mac, 6)
  return { decision: "reply", target, senderIp, senderMac, frame: reply }
}

function buildReplyFrame({ source, target }: Solicitation, senderMac: Uint8Array, mac: Uint8Array): Uint8Array {
  // A solicitation from `::` is duplicate address detection. Answer it by multicast.
  if (source === "::") return buildUnsolicitedFrame(mac, target)
  return buildAdvertisementFrame(senderMac, {
    // Reply from the Service address, so that Neighbor Unreachability Detection always sees the same sender.
    source: target,
    destination: source,
    target,
    targetMac: mac,
    solicited: true,
    override: true,
  })
}
