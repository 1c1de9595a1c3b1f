import { omitUndefined } from "../../common/omit-undefined.ts"
import type { SourceReport } from "../../config/address-source/exchange.ts"
import { completeWithin, globalUnicast, parsePrefixes, type SourceStatus } from "../../config/address-source/source.ts"
import { parseIp } from "../../protocols/ip.ts"
import { type Prefix, prefixContains, toEnclosingPrefix } from "../../protocols/prefix.ts"
import type { SourceInput, SourceTimers } from "./input.ts"
import { deriveLeaseMac } from "./leases.ts"

/** Nodes have no netmasks, so only a speaker can tell a subnet's size. It is believed up to this prefix length. */
const minSubnetLength = 16
/** The usual allocation of a provider, within which it renumbers its customers. */
const providerLength = 32
/** The elected speaker replaces a report that is not its own within two seconds. */
const moveDelayMs = 6_000

/**
 * Returns the ranges from which new addresses are accepted: `spec.within`, or else the nodes' network. Every speaker's token can
 * write the report, so each default range contains an address of a Node or of the pool. For IPv4, that is a subnet of the speaker's
 * interface, or the /16 around that address if the subnet is larger.
 */
export function findAllowedRanges({ source, report, nodes }: SourceInput, learned: SourceStatus): readonly Prefix[] {
  const known = [
    ...nodes.flatMap(({ internalIPs, externalIPs = [] }) => [...internalIPs, ...externalIPs]),
    ...(learned.leases ?? []).flatMap(({ address }) => parseIp(address) ?? []),
    ...parsePrefixes([learned.prefix ?? ""]).map(({ address }) => address),
  ]
  const listAround = (outer: Prefix, length: number) =>
    known.filter((ip) => prefixContains(outer, ip)).map((ip) => toEnclosingPrefix(ip, Math.max(length, outer.length)))
  const subnets = parsePrefixes(report?.subnets ?? []).filter(({ family }) => family === "ipv4")
  const ranges = [
    ...subnets.flatMap((subnet) => listAround(subnet, minSubnetLength)),
    ...listAround(globalUnicast, providerLength),
  ]
  return completeWithin(source.within, [...new Map(ranges.map((range) => [range.text, range])).values()])
}

/**
 * Returns the report without the addresses and the prefix that would move Services, until it has named them for `moveDelayMs`. A new
 * leader starts all waiting times again.
 */
export function delayMoves(
  input: SourceInput,
  learned: SourceStatus,
): { readonly report: SourceReport | undefined; readonly move?: SourceTimers["move"] } {
  const { report, timers, nowMs } = input
  if (report === undefined) return { report }
  const held = new Map(learned.leases?.map(({ slot, address }) => [deriveLeaseMac(input, slot), address]))
  const moved = report.leases.filter(({ mac, address }) => address && (held.get(mac) ?? address) !== address)
  const { prefix: known, router } = learned
  const isRenumbered =
    known !== undefined &&
    router !== undefined &&
    report.prefix !== undefined &&
    (report.prefix !== known || report.router !== router)
  const targets = [
    ...moved.map(({ address }) => address),
    ...(isRenumbered ? [report.prefix, report.router] : []),
  ].join()
  if (targets === "") return { report }
  const dueMs = timers.move?.targets === targets ? timers.move.dueMs : nowMs + moveDelayMs
  const move = { targets, dueMs, isDelayed: nowMs < dueMs }
  if (!move.isDelayed) return { report, move }
  const leases = report.leases.map((lease) =>
    moved.includes(lease) ? omitUndefined<typeof lease>({ ...lease, address: undefined }) : lease,
  )
  return { report: { ...report, leases, ...(isRenumbered && { prefix: known, router }) }, move }
}
