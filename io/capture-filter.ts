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

// The offsets of fields from the start of their own header. `bytes` is the length of a header that has a fixed one.
const ethernetHeader = { etherType: 12, bytes: 14 }
const arpHeader = { senderIp: 14, targetIp: 24 }
const ipv4Header = { fragment: 6, protocol: 9, source: 12, destination: 16 }
const ipv6Header = { protocol: 6, source: 8, destination: 24, bytes: 40 }
const ndpHeader = { type: 0, target: 8 }
const portFields = { source: 0, destination: 2 }
const tcpHeader = { flags: 13 }
const udpHeader = { length: 4, bytes: 8 }

const behindEthernet = (offset: number) => ethernetHeader.bytes + offset
const behindIpv6 = (offset: number) => ethernetHeader.bytes + ipv6Header.bytes + offset

/** The last two add the index register to their offset. It holds the length of the IP header. */
const load = { word: 0x20, halfWord: 0x28, byte: 0x30, halfWordBehindHeader: 0x48, byteBehindHeader: 0x50 } as const
const loadAt = (size: keyof typeof load, operand: number, name?: string): LabeledInstruction =>
  omitUndefined({ code: load[size], operand, name })
/** Loads the length of the IPv4 header at the offset into the index register. */
const loadIpv4Length = (operand: number): LabeledInstruction => ({ code: 0xb1, operand })
const jumpIfEqual = (operand: number, yes?: string, no?: string): LabeledInstruction =>
  omitUndefined({ code: 0x15, operand, yes, no })
const jumpIfAnyBit = 0x45
const loadIndex = 0x01
const end: readonly LabeledInstruction[] = [
  { name: "refuse", code: 0x06, operand: 0 },
  { name: "accept", code: 0x06, operand: 0x40000 },
]

const arp = 0x0806
const ipv4 = 0x0800
const ipv6 = 0x86dd
const icmpv6 = 58
const tcp = 6
const udp = 17
const ndpTypes = { routerSolicitation: 133, routerAdvertisement: 134, solicitation: 135, advertisement: 136 }
const fragmentOffsetMask = 0x1fff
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

/**
 * Compiles a filter for TCP segments with SYN, FIN or RST and for empty UDP datagrams, from or to the address. The packets
 * must begin with the IP header.
 */
export function compileHandshakeFilter(address: string): Buffer | undefined {
  const bytes = parseAddressBytes(address)
  if (bytes === undefined) return undefined

  const { type, header, loadHeaderLength } =
    bytes.length === 4
      ? { type: ipv4, header: ipv4Header, loadHeaderLength: loadIpv4Length(0) }
      : { type: ipv6, header: ipv6Header, loadHeaderLength: { code: loadIndex, operand: ipv6Header.bytes } }
  return resolveLabels([
    loadAt("word", etherTypeOffset),
    jumpIfEqual(type, undefined, "refuse"),
    loadHeaderLength,
    loadAt("byte", header.protocol),
    jumpIfEqual(tcp, "flags"),
    jumpIfEqual(udp, undefined, "refuse"),
    loadAt("halfWordBehindHeader", udpHeader.length),
    jumpIfEqual(udpHeader.bytes, "source", "refuse"),
    loadAt("byteBehindHeader", tcpHeader.flags, "flags"),
    { code: jumpIfAnyBit, operand: finSynOrRst, no: "refuse" },
    ...acceptIfEqual(bytes, header.source, "source", "destination"),
    ...acceptIfEqual(bytes, header.destination, "destination", "refuse"),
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
  protocol: behindEthernet(ipv4Header.protocol),
  source: {
    address: behindEthernet(ipv4Header.source),
    port: loadAt("halfWordBehindHeader", behindEthernet(portFields.source)),
  },
  destination: {
    address: behindEthernet(ipv4Header.destination),
    port: loadAt("halfWordBehindHeader", behindEthernet(portFields.destination)),
  },
}
const ipv6Layout: Layout = {
  addressBytes: 16,
  protocol: behindEthernet(ipv6Header.protocol),
  source: { address: behindEthernet(ipv6Header.source), port: loadAt("halfWord", behindIpv6(portFields.source)) },
  destination: {
    address: behindEthernet(ipv6Header.destination),
    port: loadAt("halfWord", behindIpv6(portFields.destination)),
  },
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
  loadAt("halfWord", ethernetHeader.etherType),
  jumpIfEqual(arp, "sender"),
  jumpIfEqual(ipv4, undefined, "refuse"),
  // Load the IPv4 fragment offset, and reject all fragments but the first. Later fragments contain no ports.
  loadAt("halfWord", behindEthernet(ipv4Header.fragment)),
  { code: jumpIfAnyBit, operand: fragmentOffsetMask, yes: "refuse" },
  loadIpv4Length(ethernetHeader.bytes),
  ...matchPorts(ipv4Layout, gossip),
  ...acceptIfEqual(bytes, ipv4Layout.source.address, "source", "destination"),
  ...acceptIfEqual(bytes, ipv4Layout.destination.address, "destination", "refuse"),
  ...acceptIfEqual(bytes, behindEthernet(arpHeader.senderIp), "sender", "target"),
  ...acceptIfEqual(bytes, behindEthernet(arpHeader.targetIp), "target", "refuse"),
  ...end,
]

/** Builds the BPF capture filter for an IPv6 address, including NDP (RFC 4861 §4). Extension headers are not supported. */
const buildIpv6Program = (bytes: Uint8Array, gossip: PacketCaptureFilter["gossip"]): readonly LabeledInstruction[] => [
  loadAt("halfWord", ethernetHeader.etherType),
  jumpIfEqual(ipv6, undefined, "refuse"),
  loadAt("byte", ipv6Layout.protocol),
  jumpIfEqual(icmpv6, "icmpv6"),
  ...matchPorts(ipv6Layout, gossip),
  loadAt("byte", behindIpv6(ndpHeader.type), "icmpv6"),
  jumpIfEqual(ndpTypes.routerSolicitation, "source"),
  jumpIfEqual(ndpTypes.routerAdvertisement, "source"),
  jumpIfEqual(ndpTypes.solicitation, "target"),
  jumpIfEqual(ndpTypes.advertisement, "target", "refuse"),
  ...acceptIfEqual(bytes, behindIpv6(ndpHeader.target), "target", "source"),
  ...acceptIfEqual(bytes, ipv6Layout.source.address, "source", "destination"),
  ...acceptIfEqual(bytes, ipv6Layout.destination.address, "destination", "refuse"),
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
