import { toSingleLine } from "../../common/plain-text.ts"
import { type HistoryEntry, listItems } from "./entry.ts"
import type { SourcedHistoryEntry } from "./merge.ts"

/** Returns the display name of an entry's source: the node name, or `controller`. */
export const formatEntrySource = (entry: SourcedHistoryEntry): string =>
  entry.component === "controller" ? "controller" : entry.by

/** Describes a history entry, as in "node-1 shuts down". `daemonName` names the node or controller that recorded it. */
export function describeEntry(
  entry: HistoryEntry & Pick<SourcedHistoryEntry, "isStandIn">,
  daemonName: string,
): string {
  if (entry.isStandIn && "service" in entry) return describeStandIn(entry.type, daemonName, entry.service)
  const action = describeAction(entry, daemonName)
  if (!entry.reason) return action
  const isDetail =
    detailedTypes.has(entry.type) || (entry.type === "announcement-started" && entry.protocol === "layer2")
  return toSingleLine(isDetail ? `${action} (${entry.reason})` : `${action}: ${entry.reason}`)
}

/** Describes the start or end of an election that `markStandIns` has marked. */
const describeStandIn = (type: HistoryEntry["type"], nodes: string, services: string): string =>
  `${nodes} ${type === "announcement-started" ? "won" : "lost"} the election for ${services} while standing in`

/** The entries whose `reason` adds a detail rather than a cause. */
const detailedTypes: ReadonlySet<HistoryEntry["type"]> = new Set([
  "address-assigned",
  "address-kept",
  "handed-back",
  "split-brain",
  "stood-in",
] as const)

function describeAction(entry: HistoryEntry, daemonName: string): string {
  switch (entry.type) {
    case "started":
      return `${daemonName} starts version ${entry.version}`
    case "stopped":
      return `${daemonName} shuts down`
    case "address-assigned":
      return `${daemonName} assigns ${entry.ips.join(", ")} to ${entry.service}`
    case "address-kept":
      return `${daemonName} keeps ${entry.ips.join(", ")} for ${entry.service}`
    case "address-released":
      return `${daemonName} releases ${entry.ips.join(", ")} from ${entry.service}`
    case "address-refused":
      return `${daemonName} cannot assign an address to ${entry.service}`
    case "announcement-started": {
      const announced = `${entry.ips.join(", ")} for ${entry.service}`
      return entry.protocol === "layer2"
        ? `${daemonName} announces ${announced}`
        : `${daemonName} advertises ${announced} over BGP`
    }
    case "announcement-ended": {
      const { ips, service, protocol, to } = entry
      if (protocol === "bgp") return `${daemonName} withdraws ${ips.join(", ")} for ${service} from BGP`
      return to === undefined
        ? `${daemonName} stops announcing ${ips.join(", ")} for ${service}`
        : `${daemonName} stops announcing ${ips.join(", ")} for ${service} in favor of ${to}`
    }
    case "taken-over":
      return `${daemonName} takes over ${entry.ips.join(", ")} from ${entry.from}`
    case "handed-back":
      return `${daemonName} yields ${entry.ips.join(", ")} to ${entry.to}`
    case "handed-over":
      return entry.to === undefined
        ? `${daemonName} stops answering ARP or NDP for ${entry.ips.join(", ")}`
        : `${daemonName} stops answering ARP or NDP for ${entry.ips.join(", ")}, because ${entry.to} has taken over`
    case "stood-in":
      return `${daemonName} stands in for the speaker of ${entry.node}, which keeps ${entry.ips.length > 2 ? `${entry.ips.length} addresses` : entry.ips.join(", ")}`
    case "conflict":
      return `${daemonName} detects an address conflict with ${entry.mac} for ${entry.ips.join(", ")}`
    case "split-brain":
      return `${daemonName} detects that node ${entry.node} also announces ${entry.ips.join(", ")} (split brain)`
    case "session-up":
      return `${daemonName} establishes a BGP session to ${entry.peer} (${entry.address})`
    case "session-down":
      return `${daemonName} loses the BGP session to ${entry.peer} (${entry.address})`
    case "session-wanted":
      return `${daemonName} wants a BGP session to ${entry.peer} (${entry.address})`
    case "session-unwanted":
      return `${daemonName} no longer wants a BGP session to ${entry.peer} (${entry.address})`
    case "routes-sent":
      return `${daemonName} advertises ${entry.routes} ${entry.routes === 1 ? "route" : "routes"} to ${entry.peer} (${entry.address})`
    case "path-up":
      return `${daemonName} establishes a BFD session to ${entry.address}`
    case "path-down":
      return `${daemonName} loses the BFD session to ${entry.address}`
    case "configuration-adopted":
      return `${daemonName} ${entry.trigger === "start" ? "loads the existing" : "activates a new"} configuration`
    case "configuration-refused":
      return `${daemonName} rejects ${entry.trigger === "start" ? "the existing configuration" : "a new configuration and keeps the last valid one"}`
    case "node-silent":
      return `${daemonName} gets no response from ${entry.node}`
    case "node-responds":
      return `${daemonName} gets responses from ${entry.node} again`
    case "pods-avoided":
      return `${daemonName} avoids the Pods of ${entry.node}`
    case "avoidance-ended":
      return `${daemonName} no longer avoids the Pods of ${entry.node}`
    case "actor-crashed":
      return `${daemonName} restarts its actor ${entry.actor}, which crashed`
    case "recording-started":
      return `${daemonName} begins to record what it announces`
    case "recording-ended":
      return `${daemonName} no longer records what it announces`
    case "answers-started":
      return `${daemonName} answers ARP or NDP for ${formatItems(entry)}${entry.owner ? ` with the MAC of ${entry.owner}` : ""}`
    case "answers-ended":
      return `${daemonName} no longer answers for ${formatItems(entry)}${entry.owner ? ` with the MAC of ${entry.owner}` : ""}`
    case "prefixes-sent":
      return `${daemonName} sends ${formatItems(entry)} to ${entry.peer}`
    case "prefixes-withdrawn":
      return `${daemonName} no longer advertises ${formatItems(entry)} to ${entry.peer}`
    case "link-down":
      return `${daemonName} loses its link to the other nodes`
    case "link-up":
      return `${daemonName} has its link to the other nodes again`
    case "alive":
      return `${daemonName} is running`
  }
}

const maxNamedItems = 4

function formatItems(entry: HistoryEntry): string {
  const items = listItems(entry)
  return items.length > maxNamedItems
    ? `${items.length} ${"ips" in entry ? "addresses" : "prefixes"}`
    : items.join(", ")
}
