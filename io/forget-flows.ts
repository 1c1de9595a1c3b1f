// Selects the conntrack entries of flows. The numbers are those of linux/netfilter/nfnetlink_conntrack.h.
import { type Flow, type NatTables, portProtocols } from "../common/nat-tables.ts"
import { entryFields as fields, visitEntries } from "./conntrack.ts"
import { formatAddress } from "./ip-address.ts"
import { readNestedAttribute } from "./netlink.ts"
import { type Attributes, toHostOrder } from "./netfilter.ts"
import type { SyscallResult } from "./outcome.ts"
import { families } from "./nftables/expressions.ts"

const statusFlags = { seenReply: 2, dnat: 0x20 }
const byProtocolFlag = 8
/** More would hold the thread for seconds. The other entries expire. */
const maxEntries = 100_000

type Kind = Parameters<NatTables["forgetFlows"]>[0]

/** See `NatTables.forgetFlows`. */
export function forgetFlows(
  family: keyof typeof families,
  kind: Kind,
  isStale: (flow: Flow) => boolean,
): SyscallResult<void> {
  const protocol = {
    unanswered: undefined,
    tcp: portProtocols.TCP,
    untranslated: portProtocols.TCP,
    udp: portProtocols.UDP,
    ping: families[family].icmp,
  }[kind]
  const mask = statusFlags.dnat | (kind === "unanswered" ? statusFlags.seenReply : 0)
  const status = kind === "untranslated" ? 0 : statusFlags.dnat
  // An old kernel ignores these filters, so they are applied again below.
  const filters: Attributes = {
    [fields.status]: status,
    [fields.statusMask]: mask,
    ...(protocol !== undefined && {
      [fields.original]: { 2: { 1: Uint8Array.of(protocol) } },
      [fields.filter]: { 1: toHostOrder(byProtocolFlag), 2: toHostOrder(0) },
    }),
  }

  let entries = 0
  return visitEntries(family, filters, (entry) => {
    if (++entries > maxEntries) return "stop"
    if (((readNestedAttribute(entry, fields.status)?.[3] ?? 0) & mask) !== status) return "keep"
    const flow = decodeFlow(family, entry, protocol)
    return flow !== undefined && isStale(flow) ? "delete" : "keep"
  })
}

function decodeFlow(family: keyof typeof families, entry: Uint8Array, wanted: number | undefined): Flow | undefined {
  const { original, reply } = fields
  const number = readNestedAttribute(entry, original, 2, 1)?.[0]
  const protocol =
    number === families[family].icmp
      ? "ICMP"
      : (["TCP", "UDP", "SCTP"] as const).find((name) => portProtocols[name] === number)
  if (protocol === undefined || number !== (wanted ?? number)) return undefined
  const source = family === "ipv4" ? 1 : 3
  const readAddress = (tuple: number, type: number) =>
    formatAddress(readNestedAttribute(entry, tuple, 1, type) ?? new Uint8Array(4))
  const [high = 0, low = 0] = readNestedAttribute(entry, original, 2, 3) ?? []
  return {
    protocol,
    address: readAddress(original, source + 1),
    port: (high << 8) | low,
    target: readAddress(reply, source),
  }
}
