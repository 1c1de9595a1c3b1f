import type { SourceRoute } from "../../diagnosis/observations.ts"
import { type Ip, ipFromNumber } from "../../protocols/ip.ts"
import { getPrefixBounds } from "../../protocols/ip-range.ts"
import { parsePrefix, type Prefix, prefixContains } from "../../protocols/prefix.ts"

/** Ranges that cannot be a client's source: "this network", loopback, multicast and reserved. */
const martians = ["0.0.0.0/8", "127.0.0.0/8", "224.0.0.0/3"].flatMap((text) => parsePrefix(text) ?? [])

/**
 * Picks an address in `prefix` to use as an example client when testing the route to that prefix. Skips excluded
 * addresses, and addresses that a more specific route covers. Returns undefined if no address is left.
 */
export function pickAddressInPrefix(
  prefix: Prefix,
  competingRoutes: readonly Prefix[],
  excludedAddresses: ReadonlySet<string> = new Set(),
): Ip | undefined {
  const { first, last } = getPrefixBounds(prefix)
  const holes = [...competingRoutes, ...martians]
    .filter((other) => other.length > prefix.length && prefixContains(prefix, other.address))
    .map(getPrefixBounds)
  // Skip the network address.
  let next = prefix.length < 31 ? first + 1n : first
  while (next <= last) {
    const hole = holes.find((range) => range.first <= next && next <= range.last)
    const address = ipFromNumber(next, prefix.family)
    if (hole === undefined && !excludedAddresses.has(address)) return address
    next = (hole?.last ?? next) + 1n
  }
  return undefined
}

/**
 * Removes each route to a client subnet that behaves the same as the route to its enclosing subnet. Returns the rest,
 * longest prefix first.
 */
export function aggregateSourceRoutes(routes: readonly SourceRoute[]): readonly SourceRoute[] {
  const parsed = routes.flatMap((source) => {
    const prefix = parsePrefix(source.prefix)
    return prefix === undefined ? [] : [{ source, prefix }]
  })
  parsed.sort((a, b) => b.prefix.length - a.prefix.length)
  return parsed
    .filter(({ source, prefix }, i) => {
      const wider = parsed.slice(i + 1).find((other) => prefixContains(other.prefix, prefix.address))
      return wider === undefined || !hasSameResult(source, wider.source)
    })
    .map(({ source }) => source)
}

/**
 * Returns true if this node treats two client subnets alike: `rp_filter` gives the same result for both, and replies
 * leave through the same interface.
 */
const hasSameResult = (a: SourceRoute, b: SourceRoute): boolean =>
  // Two routes count as equal despite different gateways if `rp_filter` accepts packets from both subnets.
  // Each node's Pod subnet has its own gateway, so the diagnosis would otherwise list one route per node.
  a.accepted === b.accepted && a.returnInterface === b.returnInterface && (a.accepted || a.gateway === b.gateway)
