import { err, ok, type Result } from "../../common/result.ts"
import { bfdStates } from "./iana.ts"

/*
 * The format of a BFD Control packet (RFC 5880 §4.1):
 *
 *    0                   1                   2                   3
 *    0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1
 *   +-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
 *   |Vers |  Diag   |Sta|P|F|C|A|D|M|  Detect Mult  |    Length     |
 *   |                       My Discriminator                        |
 *   |                      Your Discriminator                       |
 *   |                Desired Min TX Interval, microseconds          |
 *   |                Required Min RX Interval, microseconds         |
 *   |             Required Min Echo RX Interval, microseconds       |
 *   +-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
 */

/** The state of a BFD session (RFC 5880 §6.2). */
export type BfdState = (typeof bfdStates)[number]

/** A BFD Control packet (RFC 5880 §4.1). Intervals are in microseconds. */
export interface BfdPacket {
  /** The diagnostic code, from 0 to 31. See `describeDiagnostic`. */
  readonly diagnostic: number
  readonly state: BfdState
  readonly poll: boolean
  readonly final: boolean
  readonly controlPlaneIndependent: boolean
  readonly demand: boolean
  /** The Detect Mult field, from 1 to 255: the number of missed packets after which the session is declared down. */
  readonly detectMultiplier: number
  /** The sender's discriminator, which is never 0. */
  readonly myDiscriminator: number
  /** The receiver's discriminator, or 0 if the sender does not know it yet. */
  readonly yourDiscriminator: number
  readonly desiredMinTxUs: number
  /** Required Min RX Interval. 0 means that the sender does not want periodic packets. */
  readonly requiredMinRxUs: number
  /** Required Min Echo RX Interval. 0 means that the sender does not loop Echo packets back. */
  readonly requiredMinEchoRxUs: number
}

/** The reasons for discarding a Control packet (RFC 5880 §6.8.6). */
export type BfdDecodeError =
  | { readonly kind: "truncated"; readonly need: number; readonly actual: number }
  | { readonly kind: "bad-version"; readonly actual: number }
  | { readonly kind: "bad-length"; readonly length: number; readonly payload: number }
  | { readonly kind: "zero-multiplier" }
  | { readonly kind: "multipoint" }
  | { readonly kind: "zero-discriminator" }
  | { readonly kind: "unknown-session"; readonly state: BfdState }
  | { readonly kind: "authenticated" }

export const packetLength = 24
const version = 1
const flag = {
  poll: 0x20,
  final: 0x10,
  controlPlaneIndependent: 0x08,
  authentication: 0x04,
  demand: 0x02,
  multipoint: 0x01,
}

/**
 * Decodes a Control packet and applies the session-independent checks of RFC 5880 §6.8.6. Ignores trailing bytes. Never
 * throws.
 */
export function decodeBfdPacket(bytes: Uint8Array): Result<BfdPacket, BfdDecodeError> {
  if (bytes.length < packetLength) return err({ kind: "truncated", need: packetLength, actual: bytes.length })
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const first = view.getUint8(0)
  if (first >> 5 !== version) return err({ kind: "bad-version", actual: first >> 5 })

  const second = view.getUint8(1)
  const has = (bit: number): boolean => (second & bit) !== 0
  const length = view.getUint8(3)
  const minLength = has(flag.authentication) ? packetLength + 2 : packetLength
  if (length < minLength || length > bytes.length) return err({ kind: "bad-length", length, payload: bytes.length })

  const detectMultiplier = view.getUint8(2)
  if (detectMultiplier === 0) return err({ kind: "zero-multiplier" })
  if (has(flag.multipoint)) return err({ kind: "multipoint" })
  const myDiscriminator = view.getUint32(4)
  if (myDiscriminator === 0) return err({ kind: "zero-discriminator" })

  const state = bfdStates[second >> 6] ?? "down"
  const yourDiscriminator = view.getUint32(8)
  // "If the Your Discriminator field is zero and the State field is not Down or AdminDown, the packet MUST be discarded."
  if (yourDiscriminator === 0 && state !== "down" && state !== "admin-down") {
    return err({ kind: "unknown-session", state })
  }

  // Troupe does not support BFD authentication.
  if (has(flag.authentication)) return err({ kind: "authenticated" })

  return ok({
    diagnostic: first & 0x1f,
    state,
    poll: has(flag.poll),
    final: has(flag.final),
    controlPlaneIndependent: has(flag.controlPlaneIndependent),
    demand: has(flag.demand),
    detectMultiplier,
    myDiscriminator,
    yourDiscriminator,
    desiredMinTxUs: view.getUint32(12),
    requiredMinRxUs: view.getUint32(16),
    requiredMinEchoRxUs: view.getUint32(20),
  })
}

/** Encodes a Control packet without authentication (RFC 5880 §4.1). */
export function encodeBfdPacket(packet: BfdPacket): Uint8Array {
  const bytes = new Uint8Array(packetLength)
  const view = new DataView(bytes.buffer)
  view.setUint8(0, (version << 5) | packet.diagnostic)
  view.setUint8(
    1,
    (bfdStates.indexOf(packet.state) << 6) |
      (packet.poll ? flag.poll : 0) |
      (packet.final ? flag.final : 0) |
      (packet.controlPlaneIndependent ? flag.controlPlaneIndependent : 0) |
      (packet.demand ? flag.demand : 0),
  )
  view.setUint8(2, packet.detectMultiplier)
  view.setUint8(3, packetLength)
  view.setUint32(4, packet.myDiscriminator)
  view.setUint32(8, packet.yourDiscriminator)
  view.setUint32(12, packet.desiredMinTxUs)
  view.setUint32(16, packet.requiredMinRxUs)
  view.setUint32(20, packet.requiredMinEchoRxUs)
  return bytes
}
