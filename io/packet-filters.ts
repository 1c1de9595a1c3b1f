import type { PacketSocketFilter } from "../common/host-network.ts"
import { etherType } from "./linux.ts"

/** A classic BPF instruction. The kernel filters each frame, so a rejected frame never wakes this process. */
export type BpfInstruction = readonly [code: number, jumpTrue: number, jumpFalse: number, operand: number]

const wordAt = 0x20
const halfWordAt = 0x28
const byteAt = 0x30
/** The BPF opcode that loads the length of the IPv4 header into the index register. */
const headerLengthAt = 0xb1
const halfWordBehindHeader = 0x48
const byteBehindHeader = 0x50
const setIndex = 0x01
const toIndex = 0x07
const toMemory = 0x02
const fromMemory = 0x60
const add = 0x04
const addIndex = 0x0c
const multiply = 0x24
const keepBits = 0x54
const jumpIfEqual = 0x15
const jumpIfIndex = 0x1d
const jumpIfAnyBit = 0x45
const returnValue = 0x06

const accept: BpfInstruction = [returnValue, 0, 0, 0x40000]
const refuse: BpfInstruction = [returnValue, 0, 0, 0]

/** Accepts ARP requests. */
const arpRequests: readonly BpfInstruction[] = [
  [halfWordAt, 0, 0, 12],
  [jumpIfEqual, 0, 3, 0x0806],
  [halfWordAt, 0, 0, 20],
  [jumpIfEqual, 0, 1, 1],
  accept,
  refuse,
]

/** Accepts all ARP replies. Also accepts ARP Announcements: requests whose sender IP equals the target IP (RFC 5227 §2.3). */
const arpClaims: readonly BpfInstruction[] = [
  [halfWordAt, 0, 0, 12],
  [jumpIfEqual, 0, 7, 0x0806],
  [halfWordAt, 0, 0, 20],
  [jumpIfEqual, 4, 0, 2],
  [wordAt, 0, 0, 28],
  [toIndex, 0, 0, 0],
  [wordAt, 0, 0, 38],
  [jumpIfIndex, 0, 1, 0],
  accept,
  refuse,
]

/**
 * Steps over a Hop-by-Hop or Destination Options header, if the accumulator names one (RFC 8200 §4). The accumulator holds
 * the Next Header value, and the index register the length of the extension headers so far.
 */
const skipOptionHeader: readonly BpfInstruction[] = [
  [jumpIfEqual, 1, 0, 0],
  [jumpIfEqual, 0, 8, 60],
  [byteBehindHeader, 0, 0, 54],
  [toMemory, 0, 0, 0],
  [byteBehindHeader, 0, 0, 55],
  [add, 0, 0, 1],
  [multiply, 0, 0, 8],
  [addIndex, 0, 0, 0],
  [toIndex, 0, 0, 0],
  [fromMemory, 0, 0, 0],
]

/** Accepts ICMPv6 messages of this type with hop limit 255 (RFC 4861 §7.1.1, §7.1.2), behind up to two headers with options. */
const buildNdpFilter = (type: number): readonly BpfInstruction[] => [
  [halfWordAt, 0, 0, 12],
  [jumpIfEqual, 0, 2, 0x86dd],
  [byteAt, 0, 0, 21],
  [jumpIfEqual, 1, 0, 255],
  refuse,
  [setIndex, 0, 0, 0],
  [byteAt, 0, 0, 20],
  ...skipOptionHeader,
  ...skipOptionHeader,
  [jumpIfEqual, 0, 3, 58],
  [byteBehindHeader, 0, 0, 54],
  [jumpIfEqual, 0, 1, type],
  accept,
  refuse,
]

/** Accepts IPv4 UDP to port 3784 or 3785 (RFC 5881 §4), with any IP options. Rejects later fragments. */
const bfd: readonly BpfInstruction[] = [
  [halfWordAt, 0, 0, 12],
  [jumpIfEqual, 0, 8, 0x0800],
  [byteAt, 0, 0, 23],
  [jumpIfEqual, 0, 6, 17],
  [halfWordAt, 0, 0, 20],
  [jumpIfAnyBit, 4, 0, 0x1fff],
  [headerLengthAt, 0, 0, 14],
  [halfWordBehindHeader, 0, 0, 16],
  [jumpIfEqual, 2, 0, 3784],
  [jumpIfEqual, 1, 0, 3785],
  refuse,
  accept,
]

/** Accepts IPv4 UDP to port 67 or 68. */
const dhcp: readonly BpfInstruction[] = [
  [halfWordAt, 0, 0, 12],
  [jumpIfEqual, 0, 6, 0x0800],
  [byteAt, 0, 0, 23],
  [jumpIfEqual, 0, 4, 17],
  [headerLengthAt, 0, 0, 14],
  [halfWordBehindHeader, 0, 0, 16],
  [jumpIfEqual, 2, 0, 67],
  [jumpIfEqual, 1, 0, 68],
  refuse,
  accept,
]

/** The source ports of TCP probes: 61440 to 61503, above Linux's default ephemeral range. */
const connectionPorts = { mask: 0xffc0, value: 0xf000 }

/** Accepts IPv4 TCP from or to `connectionPorts`, and ICMP Destination Unreachable and Time Exceeded. */
const connections: readonly BpfInstruction[] = [
  [halfWordAt, 0, 0, 12],
  [jumpIfEqual, 0, 15, 0x0800],
  [byteAt, 0, 0, 23],
  [headerLengthAt, 0, 0, 14],
  [jumpIfEqual, 9, 0, 1],
  [jumpIfEqual, 0, 11, 6],
  [halfWordAt, 0, 0, 20],
  [jumpIfAnyBit, 9, 0, 0x1fff],
  [halfWordBehindHeader, 0, 0, 14],
  [keepBits, 0, 0, connectionPorts.mask],
  [jumpIfEqual, 7, 0, connectionPorts.value],
  [halfWordBehindHeader, 0, 0, 16],
  [keepBits, 0, 0, connectionPorts.mask],
  [jumpIfEqual, 4, 3, connectionPorts.value],
  [byteBehindHeader, 0, 0, 14],
  [jumpIfEqual, 2, 0, 3],
  [jumpIfEqual, 1, 0, 11],
  refuse,
  accept,
]

/** Accepts IPv6 TCP from or to `connectionPorts`, and ICMPv6 errors of type 1 to 3. Extension headers are not supported. */
const connections6: readonly BpfInstruction[] = [
  [halfWordAt, 0, 0, 12],
  [jumpIfEqual, 0, 13, 0x86dd],
  [byteAt, 0, 0, 20],
  [jumpIfEqual, 7, 0, 58],
  [jumpIfEqual, 0, 10, 6],
  [halfWordAt, 0, 0, 54],
  [keepBits, 0, 0, connectionPorts.mask],
  [jumpIfEqual, 8, 0, connectionPorts.value],
  [halfWordAt, 0, 0, 56],
  [keepBits, 0, 0, connectionPorts.mask],
  [jumpIfEqual, 5, 4, connectionPorts.value],
  [byteAt, 0, 0, 54],
  [jumpIfEqual, 3, 0, 1],
  [jumpIfEqual, 2, 0, 2],
  [jumpIfEqual, 1, 0, 3],
  refuse,
  accept,
]

/** SKF_AD_OFF + SKF_AD_IFINDEX: a load from this offset gives the index of the interface that the frame belongs to. */
const interfaceIndexOffset = 0xfffff008

/** The offset from which a BPF load gives the packet type (SKF_AD_OFF + SKF_AD_PKTTYPE). */
const packetTypeOffset = 0xfffff004
/** The packet type of a frame that is addressed to another host (PACKET_OTHERHOST in packet(7)). */
const otherHost = 3

/** Returns BPF instructions that drop a frame unless it belongs to the given interface and is meant for this host. */
const buildInterfaceFilter = (interfaceIndex: number): readonly BpfInstruction[] => [
  // Check the frame's interface. A socket on `eth0` also receives the frames of VLAN devices such as `eth0.100`.
  [wordAt, 0, 0, interfaceIndexOffset],
  [jumpIfEqual, 0, 2, interfaceIndex],
  // Check the packet type. Frames of an unconfigured VLAN arrive without their tag, marked as PACKET_OTHERHOST.
  [wordAt, 0, 0, packetTypeOffset],
  [jumpIfEqual, 0, 1, otherHost],
  refuse,
]

/** The packet type of a frame that this host sends (PACKET_OUTGOING). */
const outgoing = 4
/** SKF_AD_OFF + SKF_AD_VLAN_TAG, and SKF_AD_OFF + SKF_AD_VLAN_TAG_PRESENT. */
const vlanTagOffset = 0xfffff02c
const hasVlanTagOffset = 0xfffff030

/** Drops what only a socket for all EtherTypes gets: outgoing frames, and those that still have a VLAN ID. */
const incomingUntagged: readonly BpfInstruction[] = [
  [wordAt, 0, 0, packetTypeOffset],
  [jumpIfEqual, 4, 0, outgoing],
  [wordAt, 0, 0, hasVlanTagOffset],
  [jumpIfEqual, 3, 0, 0],
  [wordAt, 0, 0, vlanTagOffset],
  [jumpIfAnyBit, 0, 1, 0x0fff],
  refuse,
]

const heartbeats: readonly BpfInstruction[] = [
  [halfWordAt, 0, 0, 12],
  [jumpIfEqual, 0, 1, etherType.heartbeat],
  accept,
  refuse,
]

const filters = {
  arp: arpRequests,
  "arp-claim": arpClaims,
  "neighbor-solicitation": buildNdpFilter(135),
  "neighbor-advertisement": buildNdpFilter(136),
  "router-advertisement": buildNdpFilter(134),
  dhcp,
  // Heartbeats need no filtering, because the socket is bound to their EtherType.
  heartbeat: [accept],
  "heartbeat-tap": [...incomingUntagged, ...heartbeats],
  bfd,
  connection: [...incomingUntagged, ...connections],
  "connection-ipv6": [...incomingUntagged, ...connections6],
}

export const buildBpfFilterProgram = (filterKind: PacketSocketFilter["frames"], interfaceIndex: number): Buffer =>
  // Some DHCP servers answer to the MAC of a lease, which no interface has. The transaction ID sorts out the answers of other VLANs.
  assembleBpf([...(filterKind === "dhcp" ? [] : buildInterfaceFilter(interfaceIndex)), ...filters[filterKind]])

export function assembleBpf(program: readonly BpfInstruction[]): Buffer {
  const bytes = Buffer.alloc(program.length * 8)
  for (const [i, [code, jumpTrue, jumpFalse, operand]] of program.entries()) {
    bytes.writeUInt16LE(code, i * 8)
    bytes.writeUInt8(jumpTrue, i * 8 + 2)
    bytes.writeUInt8(jumpFalse, i * 8 + 3)
    bytes.writeUInt32LE(operand, i * 8 + 4)
  }
  return bytes
}
