/**
 * The block types of pcapng (draft-ietf-opsawg-pcapng) that a capture of Ethernet frames needs. A file has a section header,
 * followed by interfaces and packets in any order, so it can be written while frames arrive.
 */
const block = { section: 0x0a0d0d0a, interface: 1, packet: 6 } as const
const option = { end: 0, name: 2 } as const
const ethernet = 1

const padLength = (length: number): number => (length + 3) & ~3

/** Encodes a pcapng block, whose body `fill` writes. The block's length stands before and after the body. */
function encodeBlock(type: number, bodyLength: number, fill: (view: DataView, bytes: Uint8Array) => void): Uint8Array {
  const length = 12 + padLength(bodyLength)
  const bytes = new Uint8Array(length)
  const view = new DataView(bytes.buffer)
  view.setUint32(0, type, true)
  view.setUint32(4, length, true)
  fill(new DataView(bytes.buffer, 8), bytes.subarray(8))
  view.setUint32(length - 4, length, true)
  return bytes
}

/** Encodes the Section Header Block that starts a file. */
export const encodeSectionHeader = (): Uint8Array =>
  encodeBlock(block.section, 16, (view) => {
    view.setUint32(0, 0x1a2b3c4d, true)
    view.setUint16(4, 1, true)
    // A Section Length of -1 means that the length is not specified.
    view.setBigInt64(8, -1n, true)
  })

/** Encodes an Interface Description Block. Interfaces are numbered from 0 in the order of their blocks. */
export function encodeInterfaceBlock(name: string, snapLength: number): Uint8Array {
  const text = new TextEncoder().encode(name)
  return encodeBlock(block.interface, 8 + 4 + padLength(text.length) + 4, (view, bytes) => {
    view.setUint16(0, ethernet, true)
    view.setUint32(4, snapLength, true)
    view.setUint16(8, option.name, true)
    view.setUint16(10, text.length, true)
    bytes.set(text, 12)
    view.setUint16(12 + padLength(text.length), option.end, true)
  })
}

/** Encodes an Enhanced Packet Block. `atMs` is in Unix milliseconds, with fractions. */
export const encodePacketBlock = (interfaceNumber: number, atMs: number, frame: Uint8Array): Uint8Array =>
  encodeBlock(block.packet, 20 + frame.length, (view, bytes) => {
    const microseconds = BigInt(Math.round(atMs * 1000))
    view.setUint32(0, interfaceNumber, true)
    view.setUint32(4, Number(microseconds >> 32n), true)
    view.setUint32(8, Number(microseconds & 0xffff_ffffn), true)
    view.setUint32(12, frame.length, true)
    view.setUint32(16, frame.length, true)
    bytes.set(frame, 20)
  })
