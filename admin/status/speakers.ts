import type { SpeakerStatus } from "../../actors/announcer/messages.ts"
import { describeNodeFault } from "../../decisions/announcement/node-eligibility.ts"
import { plural, verb } from "../../diagnosis/words.ts"
import { table } from "./table.ts"
import { wrongWith } from "./wrong.ts"

/** First what is wrong, or that nothing is, then a line for each speaker. `silent`: how many more did not answer. */
export function describeSpeakers(statuses: readonly SpeakerStatus[], silent: number): string {
  const announced = ({ services }: SpeakerStatus, by: "layer2" | "bgp") =>
    String(services.filter((service) => service[by].announced).length)
  const rows = statuses.map((status) => {
    const { node, sessions, gossip } = status
    const up = sessions.filter(({ state }) => state === "established").length
    const heard = typeof gossip === "string" ? gossip : gossip.members.filter(({ state }) => state === "alive").length
    return [
      node,
      announced(status, "layer2"),
      announced(status, "bgp"),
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
  const services = new Set(statuses.flatMap((status) => status.services.map(({ key }) => key)))
  const fine = silent === 0 ? "nothing is wrong" : "nothing is wrong on these nodes; not every speaker answered"
  const verdict =
    wrong.length === 0
      ? [`${plural(statuses.length, "node")}, ${plural(services.size, "Service")}: ${fine}`]
      : [`${plural(wrong.length, "thing")} ${verb(wrong, "needs", "need")} you:`, ...wrong.map((text) => `  ${text}`)]
  return [...verdict, ...notes, "", table([head, ...rows])].join("\n")
}
