import type { IpFailoverState } from "../../cluster/liveness/state.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { ArpNdpResponderIpEntry } from "./messages.ts"

/**
 * Where this node announces an address, relative to one interface. `on-other-interface` means only on other
 * interfaces. Undefined means that this node does not announce the address.
 */
export type WhereIpIsAnnounced = "on-this-interface" | "on-other-interface" | undefined

/** Returns true if `interfaces` includes the interface `name`. */
export const includesInterface = (interfaces: ArpNdpResponderIpEntry["interfaces"], name: string): boolean =>
  interfaces === "all" || interfaces.includes(name)

/**
 * Returns `on-this-interface` if this node is elected to announce the address on `relativeToInterface`.
 * Returns `on-other-interface` if this node is elected, but uses only other interfaces.
 * Returns undefined if this node is not elected.
 */
export function findWhereThisNodeAnnouncesIp(
  relativeToInterface: string,
  responderEntry: ArpNdpResponderIpEntry | undefined,
): WhereIpIsAnnounced {
  if (responderEntry?.role !== "own") return undefined
  return includesInterface(responderEntry.interfaces, relativeToInterface) ? "on-this-interface" : "on-other-interface"
}

/**
 * Returns whether this node announces an address, and on which interface.
 * A failover takes precedence over the layer 2 election.
 */
export function findWhereIpIsAnnouncedAfterFailover(
  electionResult: WhereIpIsAnnounced,
  ip: Ip,
  failoverOverrides: IpFailoverState,
): WhereIpIsAnnounced {
  const { taken, yielded, handingOver } = failoverOverrides
  if (yielded.has(ip)) return undefined
  return taken.has(ip) || handingOver?.has(ip) === true ? "on-this-interface" : electionResult
}

const none: ReadonlySet<Ip> = new Set()

/** Returns the addresses whose failover state differs between `before` and `after`, such as a newly taken-over address. */
export const listIpsWithChangedFailoverState = (before: IpFailoverState, after: IpFailoverState): readonly Ip[] =>
  (["taken", "unannounced", "yielded", "handingOver"] as const).flatMap((kind) => [
    ...(before[kind] ?? none).symmetricDifference(after[kind] ?? none),
  ])
