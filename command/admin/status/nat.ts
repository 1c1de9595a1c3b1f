import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import { clientsPerSecond } from "../../../common/nat-tables.ts"
import { maxSlicePorts } from "../../../config/objects.ts"
import { maxTargets } from "../../../decisions/nat/avoidance.ts"
import { describeNatProblem, describeUnproven, type NatStatus } from "../../../decisions/nat/status.ts"
import { formatList, inflect, pluralize } from "../../../diagnosis/text.ts"

/** Returns the rows for the status of one speaker. */
export const listNatRows = ({ avoidance, ping }: NatStatus): readonly (readonly string[])[] => [
  [
    "dead nodes",
    avoidance.problem !== undefined
      ? `their Pods are not avoided because ${describeNatProblem(avoidance.problem)}`
      : avoidance.nodes.length > 0
        ? `avoids the Pods of ${formatList(avoidance.nodes)}`
        : avoidance.unproven !== undefined
          ? `has rules for the Pods of ${formatList(avoidance.unproven)}, which have seen no connection yet`
          : "no Pods to avoid",
  ],
  [
    "ping",
    ping.problem === undefined
      ? `answered for ${pluralize(ping.addresses, "address", "addresses")}`
      : `not answered because ${describeNatProblem(ping.problem)}`,
  ],
]

/** Lists the speakers that avoid the Pods of a node. */
export const listAvoiders = (statuses: readonly SpeakerStatus[], node: string): readonly string[] =>
  statuses.flatMap((status) => (status.nat?.avoidance.nodes.includes(node) ? status.node : []))

export const describeAvoiders = (by: readonly string[], node: string): string =>
  `${formatList(by)} ${inflect(by, "sends", "send")} no new connections to the Pods of ${node}, which do not respond`

function listLimits({ node, nat }: SpeakerStatus): readonly { node: string; text: string }[] {
  const { limited, crowded } = nat?.avoidance ?? {}
  return [
    limited &&
      `not all ports of ${formatList(limited)} are protected, because the limits for a Service are ${maxSlicePorts} ports, and ${maxTargets} pairs of a port and a Pod`,
    crowded &&
      `some clients had to try more than twice, because an address had over ${clientsPerSecond} new ones a second`,
  ].flatMap((text) => (text ? { node, text } : []))
}

const fencing = ". Only fencing (--set controller.deadNodes=fence) removes them within seconds"

/** Says whose Pods are avoided, and on which nodes a rule that is turned on cannot work. */
export function listNatNotes(statuses: readonly SpeakerStatus[]): readonly string[] {
  const avoided = new Set(statuses.flatMap(({ nat }) => nat?.avoidance.nodes ?? []))
  const unproven = Map.groupBy(
    statuses.flatMap(({ node: by, nat }) => (nat?.avoidance.unproven ?? []).map((node) => ({ by, node }))),
    ({ node }) => node,
  )
  const effects = { avoidance: "the Pods of a dead node are not avoided", ping: "addresses do not answer ping" }
  const gaps = statuses.flatMap(({ node, nat }) =>
    (["avoidance", "ping"] as const).flatMap((part) => {
      const problem = nat?.[part].problem
      if (problem === undefined || problem.rule === "off") return []
      const cure = part === "avoidance" && ["ipvs", "bypassed"].includes(problem.rule) ? fencing : ""
      return { node, text: `${effects[part]} because ${describeNatProblem(problem)}${cure}` }
    }),
  )
  return [
    ...Array.from(avoided, (node) => describeAvoiders(listAvoiders(statuses, node), node)),
    ...Array.from(unproven, ([node, all]) =>
      describeUnproven(
        all.map(({ by }) => by),
        node,
      ),
    ),
    ...Array.from(
      Map.groupBy([...gaps, ...statuses.flatMap(listLimits)], ({ text }) => text),
      ([text, all]) => `${formatList(all.map(({ node }) => node))}: ${text}`,
    ),
  ]
}
