import type { ElectionOverrides } from "../../cluster/liveness/state.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Layer2Address } from "./messages.ts"

/**
 * Where this node announces an address, relative to one interface. `on-other-interface` means only on other
 * interfaces. Undefined means that this node does not announce the address.
 */
export type AnnouncementLocation = "on-this-interface" | "on-other-interface" | undefined

/** Returns true if `interfaces` includes the interface `name`. */
export const includesInterface = (interfaces: Layer2Address["interfaces"], name: string): boolean =>
  interfaces === "all" || interfaces.includes(name)

/**
 * Returns `on-this-interface` if this node is elected to announce the address on `interfaceName`.
 * Returns `on-other-interface` if this node is elected, but uses only other interfaces.
 * Returns undefined if this node is not elected.
 */
export function getAnnouncementLocation(
  interfaceName: string,
  responderEntry: Layer2Address | undefined,
): AnnouncementLocation {
  if (responderEntry?.role !== "own") return undefined
  return includesInterface(responderEntry.interfaces, interfaceName) ? "on-this-interface" : "on-other-interface"
}

/**
 * Returns whether this node announces an address, and on which interface.
 * A failover takes precedence over the layer 2 election.
 */
export function applyOverrides(
  electionResult: AnnouncementLocation,
  ip: Ip,
  failoverOverrides: ElectionOverrides,
): AnnouncementLocation {
  const { taken, yielded, handingOver, standIns } = failoverOverrides
  if (yielded.has(ip)) return undefined
  const isAnswered = taken.has(ip) || handingOver?.has(ip) === true || standIns?.has(ip) === true
  return isAnswered ? "on-this-interface" : electionResult
}

const none: ReadonlySet<Ip> = new Set()

/** Returns the addresses whose failover state differs between `before` and `after`, such as a newly taken-over address. */
export const diffOverrides = (before: ElectionOverrides, after: ElectionOverrides): readonly Ip[] =>
  (["taken", "unannounced", "yielded", "handingOver", "standIns"] as const).flatMap((kind) => [
    ...new Set(before[kind]?.keys()).symmetricDifference(after[kind] ?? none),
  ])
