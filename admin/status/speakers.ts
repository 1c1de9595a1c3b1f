import type { SpeakerStatus } from "../../actors/announcer/messages.ts"
import { describeNodeFault } from "../../decisions/announcement/node-eligibility.ts"
import { plural, verb } from "../../diagnosis/words.ts"
import { table } from "./table.ts"
import { wrongWith } from "./wrong.ts"

/** First what is wrong, or that nothing is, then a line for each speaker. `silent`: how many more did not answer. */
export function describeSpeakers(statuses: readonly SpeakerStatus[], silent: number): string {
  const rows = statuses.map((status) => {
    const { node, sessions, gossip } = status
    const up = sessions.filter(({ state }) => state === "established").length
    const heard =
      typeof gossip === "string"
        ? gossip
        : gossip.members.filter(({ state }) => state === "alive").length + (gossip.omitted?.alive ?? 0)
    return [
      node,
      String(status.counts.layer2),
      String(status.counts.bgp),
      sessions.length === 0 ? "-" : `${up} of ${sessions.length} up`,
      String(heard),
    ]
  })
  const wrong = statuses.flatMap((status) => wrongWith(status).map((text) => `${status.node} ${text}`))
  // Somebody wants it so, as with a drained node.
  const notes = statuses.flatMap((status) => {
    const { node, fault } = status
    const isWanted = fault !== undefined && wrongWith(status).length === 0
    return isWanted ? [`${node} announces nothing: ${describeNodeFault(fault)}`] : []
  })
  const head = ["NODE", "SERVICES BY LAYER 2", "BY BGP", "BGP SESSIONS", "SPEAKERS HEARD"]
  const services = Math.max(0, ...statuses.map(({ counts }) => counts.services))
  const fine = silent === 0 ? "nothing is wrong" : "nothing is wrong on these nodes; not every speaker answered"
  const verdict =
    wrong.length === 0
      ? [`${plural(statuses.length, "node")}, ${plural(services, "Service")}: ${fine}`]
      : [`${plural(wrong.length, "thing")} ${verb(wrong, "needs", "need")} you:`, ...wrong.map((text) => `  ${text}`)]
  return [...verdict, ...notes, "", table([head, ...rows])].join("\n")
}
