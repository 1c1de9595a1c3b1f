import type { EventHistoryEntry } from "./entry.ts"
import type { EventHistoryEntryWithSource } from "./merge.ts"

/** Returns the display name of an entry's source: the node name, or `controller`. */
export const formatHistoryEntrySource = ({
  component,
  by,
}: Pick<EventHistoryEntryWithSource, "component" | "by">): string => (component === "controller" ? "controller" : by)

/** Describes a history entry, as in "shuts down". The caller puts the name of the node or controller in front. */
export function describeEventHistoryEntry(entry: EventHistoryEntry): string {
  // Shorten the reason "<addresses> from pool …" to "pool …", because `describeAction` already names the addresses.
  const reason = entry.reason?.replace(/^[\da-f.:, ]+ from (?=pool )/, "") ?? ""
  if (reason === "") return describeAction(entry)
  const isDetail = /^(pool |leader: |on \S+$)/.test(reason)
  return isDetail ? `${describeAction(entry)} (${reason})` : `${describeAction(entry)}: ${reason}`
}

function describeAction(entry: EventHistoryEntry): string {
  switch (entry.type) {
    case "started":
      return `starts version ${entry.version}`
    case "stopped":
      return "shuts down"
    case "address-assigned":
      return `assigns ${entry.ips.join(", ")} to ${entry.service}`
    case "address-kept":
      return `keeps ${entry.ips.join(", ")} for ${entry.service}`
    case "address-released":
      return `releases ${entry.ips.join(", ")} from ${entry.service}`
    case "address-refused":
      return `cannot assign an address to ${entry.service}`
    case "announcement-started": {
      const subject = `${entry.ips.join(", ")} for ${entry.service}`
      return entry.protocol === "layer2" ? `announces ${subject}` : `advertises ${subject} over BGP`
    }
    case "announcement-ended": {
      const { ips, service, protocol, to } = entry
      if (protocol === "bgp") return `withdraws ${ips.join(", ")} for ${service} from BGP`
      const now = to === undefined ? "" : ` in favor of ${to}`
      return `stops announcing ${ips.join(", ")} for ${service}${now}`
    }
    case "taken-over":
      return `takes over ${entry.ips.join(", ")} from ${entry.from}`
    case "handed-back":
      return `yields ${entry.ips.join(", ")} to ${entry.to}`
    case "handed-over":
      return `stops answering for ${entry.ips.join(", ")}${entry.to === undefined ? "" : ` after ${entry.to} took over`}`
    case "conflict":
      return `detects an address conflict with ${entry.mac} for ${entry.ips.join(", ")}`
    case "split-brain":
      return `detects a split brain with ${entry.node} for ${entry.ips.join(", ")}`
    case "session-up":
      return `establishes a BGP session to ${entry.peer} (${entry.address})`
    case "session-down":
      return `loses the BGP session to ${entry.peer} (${entry.address})`
    case "routes-sent":
      return `advertises ${entry.routes} ${entry.routes === 1 ? "route" : "routes"} to ${entry.peer} (${entry.address})`
    case "path-up":
      return `establishes a BFD session to ${entry.address}`
    case "path-down":
      return `loses the BFD session to ${entry.address}`
    case "configuration-adopted":
      return "activates a new configuration"
    case "configuration-refused":
      return "rejects a new configuration and keeps the last valid one"
    case "actor-crashed":
      return `restarts the crashed actor ${entry.actor}`
  }
}
