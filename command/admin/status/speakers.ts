import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import { describePatience, patientDetectionMs } from "../../../decisions/draining/patience.ts"
import { formatList } from "../../../diagnosis/text.ts"
import { describeUnfit } from "../../../decisions/announcement/fitness.ts"
import { formatTable } from "../table.ts"
import { listHoldNotes } from "./bgp.ts"
import { listDrainingNotes, summarizeDraining } from "./draining.ts"
import { listNatNotes } from "./nat.ts"
import { describeApiAddress } from "../health/api-address.ts"

/** Formats a table with one row for each speaker. Below the table, lists the nodes that are not allowed to announce Services. */
export function formatSpeakerTable(statuses: readonly SpeakerStatus[]): string {
  const hasDraining = statuses.some(({ draining }) => draining !== undefined)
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
      status.sessionsUnknown ? "unknown" : sessions.length === 0 ? "-" : `${up} of ${sessions.length} up`,
      String(aliveMembers),
      ...(hasDraining ? [summarizeDraining(status.draining)] : []),
    ]
  })

  const notes = statuses.flatMap(({ node, ineligibleReason, lastResort }) => {
    if (ineligibleReason !== undefined) return `${node} announces nothing: ${describeUnfit(ineligibleReason)}`
    return lastResort === undefined ? [] : `${node} is the last resort: ${describeUnfit(lastResort)}`
  })

  const titles = ["NODE", "L2 SERVICES", "BGP SERVICES", "BGP SESSIONS", "GOSSIP MEMBERS"]
  return [
    formatTable([hasDraining ? [...titles, "KEEPS CONNS"] : titles, ...rows]),
    ...describeApiAddress(statuses),
    ...notes,
    ...listPatienceNotes(statuses),
    ...listDrainingNotes(statuses),
    ...listNatNotes(statuses),
    ...listHoldNotes(statuses),
  ].join("\n")
}

const listPatienceNotes = (statuses: readonly SpeakerStatus[]): readonly string[] =>
  [...Map.groupBy(statuses, ({ liveness }) => liveness?.state === "on" && liveness.patience)].flatMap(
    ([cause, some]) =>
      cause
        ? `${formatList(some.map(({ node }) => node))}: the detection time is ${patientDetectionMs / 1000} s, because ${describePatience(cause)}`
        : [],
  )
