import { readFileSync } from "node:fs"
import { takeFrames } from "../../../protocols/bgp/framing.ts"
import { messageType } from "../../../protocols/bgp/iana.ts"

/** Counts of the UPDATEs in one direction, by type. */
export interface WireCount {
  readonly announcing: { readonly messages: number; readonly bytes: number }
  readonly withdrawing: { readonly messages: number; readonly bytes: number }
}

/** Sizes and offsets in bytes. A pcap file has one header, and then a header before each frame. */
const pcap = { fileHeaderSize: 24, recordHeaderSize: 16, capturedLengthAt: 8 }
const ethernetHeaderSize = 14
const ipv4 = { headerWordsAt: 0, totalLengthAt: 2 }
const tcp = { sourcePortAt: 0, sequenceAt: 4, headerWordsAt: 12, flagsAt: 13, synFlag: 0x02 }
const bgp = { typeAt: 18, withdrawnLengthAt: 19 }

/** Counts the UPDATEs in a `tcpdump -w` capture of one TCP direction on Ethernet. Each connection is reassembled. */
export function countUpdates(file: string): WireCount {
  const count = { announcing: { messages: 0, bytes: 0 }, withdrawing: { messages: 0, bytes: 0 } }
  for (const stream of streamsIn(readFileSync(file))) {
    for (const frame of takeFrames(new Uint8Array(0), stream).messages) {
      if (frame[bgp.typeAt] !== messageType.update) continue
      const withdrawn = Buffer.from(frame).readUInt16BE(bgp.withdrawnLengthAt)
      const into = withdrawn > 0 ? count.withdrawing : count.announcing
      into.messages++
      into.bytes += frame.length
    }
  }
  return count
}

function streamsIn(capture: Buffer): Uint8Array[] {
  const byPort = new Map<number, { readonly at: number; readonly bytes: Buffer }[]>()
  const firsts = new Map<number, number>()
  for (const frame of listFrames(capture)) {
    const { port, sequence, syn, bytes } = decodeSegment(frame)
    if (syn) firsts.set(port, sequence + 1)
    const first = firsts.get(port)
    if (syn || bytes.length === 0 || first === undefined) continue
    const segments = byPort.get(port) ?? []
    segments.push({ at: (sequence - first) >>> 0, bytes })
    byPort.set(port, segments)
  }
  return [...byPort.values()].map(inOrder)
}

function* listFrames(capture: Buffer): Generator<Buffer> {
  for (let at = pcap.fileHeaderSize; at + pcap.recordHeaderSize <= capture.length;) {
    const start = at + pcap.recordHeaderSize
    at = start + capture.readUInt32LE(at + pcap.capturedLengthAt)
    yield capture.subarray(start, at)
  }
}

/** IPv4 and TCP each give the size of their header in four bits, as a number of 32-bit words. */
function decodeSegment(frame: Buffer) {
  const packet = frame.subarray(ethernetHeaderSize)
  const ipHeaderSize = (packet.readUInt8(ipv4.headerWordsAt) & 0x0f) * 4
  const segment = packet.subarray(ipHeaderSize, packet.readUInt16BE(ipv4.totalLengthAt))
  const tcpHeaderSize = (segment.readUInt8(tcp.headerWordsAt) >> 4) * 4
  return {
    port: segment.readUInt16BE(tcp.sourcePortAt),
    sequence: segment.readUInt32BE(tcp.sequenceAt),
    syn: (segment.readUInt8(tcp.flagsAt) & tcp.synFlag) !== 0,
    bytes: segment.subarray(tcpHeaderSize),
  }
}

/** Retransmitted bytes count once. */
function inOrder(segments: readonly { readonly at: number; readonly bytes: Buffer }[]): Uint8Array {
  const parts: Buffer[] = []
  let next = 0
  for (const { at, bytes } of segments.toSorted((a, b) => a.at - b.at)) {
    if (at > next) throw new Error("the capture has a gap")
    if (at + bytes.length <= next) continue
    parts.push(bytes.subarray(next - at))
    next = at + bytes.length
  }
  return Buffer.concat(parts)
}
