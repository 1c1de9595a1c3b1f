import { err, ok, type Result } from "../../common/result.ts"

/**
 * The EtherTypes that Troupe uses (https://www.iana.org/assignments/ieee-802-numbers). Heartbeats between speakers use
 * Local Experimental EtherType 1.
 */
export const etherTypes = { ipv4: 0x0800, arp: 0x0806, ipv6: 0x86dd, heartbeat: 0x88b5 } as const

/** The length of an Ethernet II header in bytes, without a VLAN tag. */
export const ethernetHeaderLength = 14
/** The shortest Ethernet frame, without its checksum; shorter ones are padded with zeros. */
const minimumFrameLength = 60

/** An Ethernet II frame. The byte fields of a decoded frame are views into its buffer. */
export interface EthernetFrame {
  readonly destination: Uint8Array
  readonly source: Uint8Array
  readonly etherType: number
  /** The bytes after the Ethernet header. They may end with the padding of a short frame. */
  readonly payload: Uint8Array
}

/** A decoding error for input that is too short. Lengths are in bytes. */
export type TruncatedError = { readonly kind: "truncated"; readonly need: number; readonly actual: number }

/** Decodes an Ethernet II header. Never throws. VLAN tags are not parsed, because the kernel strips them on VLAN interfaces. */
export function decodeFrame(bytes: Uint8Array): Result<EthernetFrame, TruncatedError> {
  if (bytes.length < ethernetHeaderLength)
    return err({ kind: "truncated", need: ethernetHeaderLength, actual: bytes.length })
  return ok({
    destination: bytes.subarray(0, 6),
    source: bytes.subarray(6, 12),
    etherType: ((bytes[12] ?? 0) << 8) | (bytes[13] ?? 0),
    payload: bytes.subarray(ethernetHeaderLength),
  })
}

/** Encodes an Ethernet II frame, padded to the minimum length. Both addresses are six bytes. */
export function encodeFrame({ destination, source, etherType, payload }: EthernetFrame): Uint8Array {
  const bytes = new Uint8Array(Math.max(minimumFrameLength, ethernetHeaderLength + payload.length))
  bytes.set(destination, 0)
  bytes.set(source, 6)
  bytes[12] = etherType >> 8
  bytes[13] = etherType & 0xff
  bytes.set(payload, ethernetHeaderLength)
  return bytes
}
