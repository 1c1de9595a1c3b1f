import type { PacketCaptureFilter } from "../common/host-network.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { parseAddressBytes } from "./ip-address.ts"
import { assembleBpf, type BpfInstruction } from "./packet-filters.ts"

/** A BPF instruction whose jump targets are labels. If a branch has no label, execution continues with the next instruction. */
interface LabeledInstruction {
  readonly name?: string
  readonly code: number
  readonly operand: number
  readonly yes?: string
  readonly no?: string
}

const load = { word: 0x20, halfWord: 0x28, byte: 0x30, halfWordBehindHeader: 0x48, byteBehindHeader: 0x50 } as const
const loadAt = (size: keyof typeof load, operand: number, name?: string): LabeledInstruction =>
  omitUndefined({ code: load[size], operand, name })
const headerLength: LabeledInstruction = { code: 0xb1, operand: 14 }
const jumpIfEqual = (operand: number, yes?: string, no?: string): LabeledInstruction =>
  omitUndefined({ code: 0x15, operand, yes, no })
const jumpIfAnyBit = 0x45
const loadIndex = 0x01
const end: readonly LabeledInstruction[] = [
  { name: "refuse", code: 0x06, operand: 0 },
  { name: "accept", code: 0x06, operand: 0x40000 },
]
const [arp, ipv4, ipv6] = [0x0806, 0x0800, 0x86dd]
const [icmpv6, tcp, udp] = [58, 6, 17]
const bgpPort = 179
const bfdPorts = [3784, 3785, 4784]

/** Compiles a capture filter to classic BPF. Returns undefined if the address is invalid. */
export function compileCaptureFilter({ address, gossip }: PacketCaptureFilter): Buffer | undefined {
  const bytes = parseAddressBytes(address)
  if (bytes === undefined) return undefined
  return resolveLabels(bytes.length === 4 ? buildIpv4Program(bytes, gossip) : buildIpv6Program(bytes, gossip))
}

/** SKF_AD_OFF + SKF_AD_PROTOCOL: a load from this offset gives the EtherType. */
const etherTypeOffset = 0xfffff000
const finSynOrRst = 0x07
const udpHeaderBytes = 8

/**
 * Compiles a filter for TCP segments with SYN, FIN or RST and for empty UDP datagrams, from or to the address. The packets
 * must begin with the IP header.
 */
export function compileHandshakeFilter(address: string): Buffer | undefined {
  const bytes = parseAddressBytes(address)
  if (bytes === undefined) return undefined
  const { type, protocol, source, loadHeaderLength } =
    bytes.length === 4
      ? { type: ipv4, protocol: 9, source: 12, loadHeaderLength: { ...headerLength, operand: 0 } }
      : { type: ipv6, protocol: 6, source: 8, loadHeaderLength: { code: loadIndex, operand: 40 } }
  return resolveLabels([
    loadAt("word", etherTypeOffset),
    jumpIfEqual(type, undefined, "refuse"),
    loadHeaderLength,
    loadAt("byte", protocol),
    jumpIfEqual(tcp, "flags"),
    jumpIfEqual(udp, undefined, "refuse"),
    loadAt("halfWordBehindHeader", 4),
    jumpIfEqual(udpHeaderBytes, "source", "refuse"),
    loadAt("byteBehindHeader", 13, "flags"),
    { code: jumpIfAnyBit, operand: finSynOrRst, no: "refuse" },
    ...acceptIfEqual(bytes, source, "source", "destination"),
    ...acceptIfEqual(bytes, source + bytes.length, "destination", "refuse"),
    ...end,
  ])
}

/** Returns BPF instructions that jump to the label `accept` if the frame has these bytes at the offset. */
function acceptIfEqual(
  bytes: Uint8Array,
  offset: number,
  name: string,
  otherwise: string,
): readonly LabeledInstruction[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  return Array.from({ length: bytes.length / 4 }, (_, i) => [
    loadAt("word", offset + 4 * i, i === 0 ? name : undefined),
    jumpIfEqual(view.getUint32(4 * i), 4 * i + 4 === bytes.length ? "accept" : undefined, otherwise),
  ]).flat()
}

/** The offsets of header fields for one address family. */
interface Layout {
  readonly addressBytes: number
  readonly protocol: number
  readonly source: { readonly address: number; readonly port: LabeledInstruction }
  readonly destination: Layout["source"]
}
const ipv4Layout: Layout = {
  addressBytes: 4,
  protocol: 23,
  source: { address: 26, port: loadAt("halfWordBehindHeader", 14) },
  destination: { address: 30, port: loadAt("halfWordBehindHeader", 16) },
}
const ipv6Layout: Layout = {
  addressBytes: 16,
  protocol: 20,
  source: { address: 22, port: loadAt("halfWord", 54) },
  destination: { address: 38, port: loadAt("halfWord", 56) },
}

/** Returns BPF code that matches the speaker's gossip packets by both IP address and port, as other programs may use the port. */
function acceptGossip(
  layout: Layout,
  gossip: PacketCaptureFilter["gossip"],
  otherwise: string,
): readonly LabeledInstruction[] {
  const bytes = gossip && parseAddressBytes(gossip.address)
  if (gossip === undefined || bytes?.length !== layout.addressBytes) return []
  return [
    layout.source.port,
    jumpIfEqual(gossip.port, undefined, "to gossip port"),
    ...acceptIfEqual(bytes, layout.source.address, "from gossip address", "to gossip port"),
    { ...layout.destination.port, name: "to gossip port" },
    jumpIfEqual(gossip.port, undefined, otherwise),
    ...acceptIfEqual(bytes, layout.destination.address, "to gossip address", otherwise),
  ]
}

/** Returns BPF instructions that select gossip, BGP and BFD packets by port. Gossip packets are accepted at once. */
const matchPorts = (layout: Layout, gossip: PacketCaptureFilter["gossip"]): readonly LabeledInstruction[] => [
  loadAt("byte", layout.protocol),
  jumpIfEqual(tcp, "ports"),
  jumpIfEqual(udp, "ports", "refuse"),
  loadAt("byte", layout.protocol, "ports"),
  ...acceptGossip(layout, gossip, "routing"),
  loadAt("byte", layout.protocol, "routing"),
  jumpIfEqual(udp, "bfd"),
  layout.source.port,
  // A BGP or BFD packet must also match the IP address. So jump to `source`, the BPF label of that check.
  jumpIfEqual(bgpPort, "source"),
  layout.destination.port,
  jumpIfEqual(bgpPort, "source", "refuse"),
  { ...layout.destination.port, name: "bfd" },
  ...bfdPorts.map((port, i) => jumpIfEqual(port, "source", i === bfdPorts.length - 1 ? "refuse" : undefined)),
]

const buildIpv4Program = (bytes: Uint8Array, gossip: PacketCaptureFilter["gossip"]): readonly LabeledInstruction[] => [
  loadAt("halfWord", 12),
  jumpIfEqual(arp, "sender"),
  jumpIfEqual(ipv4, undefined, "refuse"),
  // Load the IPv4 fragment offset, and reject all fragments but the first. Later fragments contain no ports.
  loadAt("halfWord", 20),
  { code: jumpIfAnyBit, operand: 0x1fff, yes: "refuse" },
  headerLength,
  ...matchPorts(ipv4Layout, gossip),
  ...acceptIfEqual(bytes, 26, "source", "destination"),
  ...acceptIfEqual(bytes, 30, "destination", "refuse"),
  ...acceptIfEqual(bytes, 28, "sender", "target"),
  ...acceptIfEqual(bytes, 38, "target", "refuse"),
  ...end,
]

/** Builds the BPF capture filter for an IPv6 address, including NDP (RFC 4861 §4). Extension headers are not supported. */
const buildIpv6Program = (bytes: Uint8Array, gossip: PacketCaptureFilter["gossip"]): readonly LabeledInstruction[] => [
  loadAt("halfWord", 12),
  jumpIfEqual(ipv6, undefined, "refuse"),
  loadAt("byte", 20),
  jumpIfEqual(icmpv6, "icmpv6"),
  ...matchPorts(ipv6Layout, gossip),
  loadAt("byte", 54, "icmpv6"),
  ...[133, 134].map((type) => jumpIfEqual(type, "source")),
  jumpIfEqual(135, "target"),
  jumpIfEqual(136, "target", "refuse"),
  ...acceptIfEqual(bytes, 62, "target", "source"),
  ...acceptIfEqual(bytes, 22, "source", "destination"),
  ...acceptIfEqual(bytes, 38, "destination", "refuse"),
  ...end,
]

function resolveLabels(rows: readonly LabeledInstruction[]): Buffer {
  const places = new Map(rows.flatMap(({ name }, i) => (name === undefined ? [] : [[name, i] as const])))
  const jump = (name: string | undefined, from: number): number =>
    name === undefined ? 0 : (places.get(name) ?? Number.NaN) - from - 1
  return assembleBpf(
    rows.map(({ code, operand, yes, no }, i): BpfInstruction => [code, jump(yes, i), jump(no, i), operand]),
  )
}
