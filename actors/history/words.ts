import type { Entry } from "./entry.ts"
import type { Told } from "./merge.ts"

/** The process that wrote the entry. A controller's Pod has a long name, and only one controller works at a time. */
export const tellerOf = ({ component, by }: Pick<Told, "component" | "by">): string =>
  component === "controller" ? "controller" : by

/** What happened, as a sentence without its subject: that is the node or the controller which tells it. */
export function describeEntry(entry: Entry): string {
  const { because } = entry
  return because === undefined || because === "" ? happened(entry) : `${happened(entry)}: ${because}`
}

function happened(entry: Entry): string {
  switch (entry.what) {
    case "started":
      return `has started, version ${entry.version}`
    case "stopped":
      return "ends, as it was told"
    case "address-given":
      return `gives ${entry.ips.join(", ")} to ${entry.service}`
    case "address-kept":
      return `leaves ${entry.ips.join(", ")} to ${entry.service}`
    case "address-freed":
      return `takes ${entry.ips.join(", ")} from ${entry.service}`
    case "address-refused":
      return `has no address for ${entry.service}`
    case "announcement-begun": {
      const how = entry.protocol === "layer2" ? "leads" : "announces by BGP"
      return `${how} ${entry.ips.join(", ")} of ${entry.service}`
    }
    case "announcement-ended": {
      const { ips, service, protocol, to } = entry
      if (protocol === "bgp") return `withdraws from BGP ${ips.join(", ")} of ${service}`
      const now = to === undefined ? "" : `, ${to} does`
      return `does not lead ${ips.join(", ")} of ${service} any more${now}`
    }
    case "taken-over":
      return `answers for ${entry.ips.join(", ")} in place of ${entry.from}`
    case "given-back":
      return `leaves ${entry.ips.join(", ")} to ${entry.to}`
    case "handed-over":
      return `has stopped answering for ${entry.ips.join(", ")}${entry.to === undefined ? "" : `, ${entry.to} answers`}`
    case "conflict":
      return `hears ${entry.mac} claim ${entry.ips.join(", ")}, which is no speaker's`
    case "split-brain":
      return `hears ${entry.node} answer for ${entry.ips.join(", ")} as well, which gossip calls dead`
    case "session-up":
      return `has a BGP session with ${entry.peer} (${entry.address})`
    case "session-down":
      return `has lost the BGP session with ${entry.peer} (${entry.address})`
    case "routes-sent":
      return `has sent ${entry.peer} (${entry.address}) ${entry.routes} ${entry.routes === 1 ? "route" : "routes"}`
    case "path-up":
      return `reaches ${entry.address} by BFD`
    case "path-down":
      return `does not reach ${entry.address} by BFD`
    case "configuration-adopted":
      return "has adopted the newest configuration"
    case "configuration-refused":
      return "refuses the newest configuration and keeps the one before"
    case "actor-crashed":
      return `starts its actor ${entry.actor} again, which has crashed`
  }
}
