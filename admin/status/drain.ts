import type { NodeDrainProgressForService, NodeDrainStatus } from "../../actors/announcer/drain-messages.ts"
import { describeNodeIneligibleReason } from "../../decisions/announcement/node-eligibility.ts"
import { formatTable } from "../table.ts"

/** Formats the progress of a drain: the node, each Service and protocol, and the routes that are not withdrawn yet. */
export function describeDrainStatus({ node, ineligibleReason, services, routes, done }: NodeDrainStatus): string {
  const state = ineligibleReason === undefined ? "announces" : done ? "announces nothing" : "hands over"
  const reason =
    ineligibleReason === undefined ? "the node is not drained" : describeNodeIneligibleReason(ineligibleReason)
  const rows = services.map((drained) => [
    `  ${drained.service}`,
    drained.protocol,
    drained.ips.join(", "),
    describe(drained),
  ])
  const left = Object.entries(routes).map(
    ([peer, count]) => `  peer ${peer} still has ${count} prefixes from this node`,
  )
  return [`${node} ${state}: ${reason}`, ...(rows.length === 0 ? [] : [formatTable(rows)]), ...left].join("\n")
}

function describe({ state, to, isOnlyCandidate }: NodeDrainProgressForService): string {
  switch (state) {
    case "announced":
      return isOnlyCandidate
        ? "announced by this node; no other node can take over"
        : `a drain would move this Service's IP to ${to ?? "other nodes"}`
    case "handing-over":
      return `handing over to ${to ?? "another node"}`
    case "moved":
      return to === undefined ? "other nodes announce it" : `moved to ${to}`
    case "retained":
      return "still announced: the standby node ignores drains"
    case "unannounced":
      return "not announced"
  }
}
