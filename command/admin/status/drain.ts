import type { DrainedService, DrainStatus } from "../../../actors/announcer/drain-messages.ts"
import { describeUnfit } from "../../../decisions/announcement/fitness.ts"
import { formatTable } from "../table.ts"

/** Formats the progress of a drain: the node, each Service and protocol, and the routes that are not withdrawn yet. */
export function describeDrain(status: DrainStatus): string {
  const { services, routes } = status
  const rows = services.map((drained) => [
    `  ${drained.service}`,
    drained.protocol,
    drained.ips.join(", "),
    describe(drained),
  ])
  const left = Object.entries(routes).map(
    ([peer, count]) => `  peer ${peer} still has ${count} prefixes from this node`,
  )
  const notes = services.some(({ state }) => state === "retained")
    ? ["  some Services cannot move, because other speakers do not support troupe drain"]
    : []
  const table = rows.length === 0 ? [] : [formatTable(rows)]
  return [describeNode(status), ...table, ...notes, ...left, ...describeConnections(status)].join("\n")
}

export const describeResets = (reason: string): string => `a move resets the open connections, because ${reason}`

function describeConnections(status: DrainStatus): readonly string[] {
  const { connections = status.autoConnections, ineligibleReason, resetReason } = status
  if (connections === undefined || ineligibleReason === undefined) return []
  if (connections === "unknown") return ["  the connections that depend on this node could not be counted"]
  if (connections === 0)
    return [`  ${resetReason === undefined ? "no connection depends on this node" : describeResets(resetReason)}`]
  return [`  ${connections} ${connections === 1 ? "connection" : "connections"} would break if this node went down`]
}

function describeNode({ node, ineligibleReason, done }: DrainStatus): string {
  if (ineligibleReason === undefined) return `${node} is not drained and may announce Services`
  const reason = describeUnfit(ineligibleReason)
  return done ? `${node} announces nothing: ${reason}` : `${node} is moving its Services to other nodes: ${reason}`
}

function describe({ state, to, confirmed, routed, isOnlyCandidate }: DrainedService): string {
  switch (state) {
    case "announced":
      return isOnlyCandidate ? "only this node can announce the Service" : `would move to ${to ?? "other nodes"}`
    case "handing-over":
      return `the Service is moving to ${to ?? "another node"}`
    case "moved":
      if (confirmed === undefined) return `this node has stopped${to === undefined ? "" : `, and ${to} is next`}`
      if (!confirmed && routed?.length === 0) return "this node had no working route for it"
      return confirmed ? `node ${to} announces the Service` : "no other node was seen to announce it"
    case "retained":
      return "this node still announces the Service"
    case "unannounced":
      return "no node announces the Service"
  }
}
