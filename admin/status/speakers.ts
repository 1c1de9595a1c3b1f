import type { SpeakerStatus } from "../../actors/announcer/messages.ts"
import { toSingleLine } from "../../common/plain-text.ts"
import { describeLastResort } from "../../decisions/announcement/last-resort.ts"
import { describeIneligible } from "../../decisions/announcement/node-eligibility.ts"
import type { CheckSummary } from "../../diagnosis/summary.ts"
import { pluralize, toSentence } from "../../diagnosis/text.ts"
import { formatTable } from "../table.ts"

/** Formats the health summary that `troupe status` prints. `healthyMessage` is its first line if all checks passed. */
export function describeSummary({ state, failed, unknown }: CheckSummary, healthyMessage: string): string {
  if (state === "works") return `${healthyMessage}\nTraffic was not tested. To test it, run: troupe diagnose`
  const formatSection = (title: string, messages: readonly string[]) =>
    messages.length === 0 ? [] : [title, ...messages.map((message) => `  ${toSentence(toSingleLine(message))}`)]
  return [
    ...formatSection(`${pluralize(failed.length, "problem")} found:`, failed),
    ...formatSection("Could not be checked:", unknown),
  ].join("\n")
}

/** Formats a table with one row for each speaker. Below the table, lists the nodes that are not allowed to announce Services. */
export function formatSpeakerTable(statuses: readonly SpeakerStatus[]): string {
  const rows = statuses.map((status) => {
    const { node, sessions, gossip } = status
    const up = sessions.filter(({ state }) => state === "established").length
    const aliveMembers =
      typeof gossip === "string"
        ? gossip
        : gossip.members.filter(({ state }) => state === "alive").length + (gossip.omitted?.alive ?? 0)
    return [
      node,
      String(status.counts.layer2),
      String(status.counts.bgp),
      sessions.length === 0 ? "-" : `${up} of ${sessions.length} up`,
      String(aliveMembers),
    ]
  })
  const notes = statuses.flatMap(({ node, ineligibleReason, lastResort }) => {
    if (ineligibleReason !== undefined) return `${node} announces nothing: ${describeIneligible(ineligibleReason)}`
    return lastResort === undefined ? [] : `${node} is the last resort: ${describeLastResort(lastResort)}`
  })
  return [
    formatTable([["NODE", "L2 SERVICES", "BGP SERVICES", "BGP SESSIONS", "GOSSIP MEMBERS"], ...rows]),
    ...notes,
  ].join("\n")
}
