import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import { ipFamilyNames } from "../../../decisions/allocation/reasons.ts"
import { type DrainingStatus, describeDrainingProblem, type FamilyStatus } from "../../../decisions/draining/status.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import { deduplicate, formatList, inflect, pluralize } from "../../../diagnosis/text.ts"

/** Returns a cell for the table of speakers. */
export function summarizeDraining(status: DrainingStatus | undefined): string {
  if (status === undefined) return "off"
  const active = status.families.filter(({ problem }) => problem === undefined)
  if (active.length === 0) return "inactive"
  return active.length === status.families.length ? "active" : `${formatFamilies(active)} only`
}

const formatFamilies = (families: readonly FamilyStatus[]) =>
  formatList(families.map(({ family }) => ipFamilyNames[family]))

/** Returns one line for each family. */
export function describeDraining({ families }: DrainingStatus): readonly string[] {
  if (families.length === 0) return ["inactive until an interface has this node's InternalIP, and gossip has started"]
  return families.map(({ family, problem, interface: name, reachable, passedPackets = 0 }) =>
    problem === undefined
      ? `${ipFamilyNames[family]} active on ${name} with ${pluralize(reachable, "node")}, ${pluralize(passedPackets, "packet")} passed`
      : `${ipFamilyNames[family]} inactive because ${describeDrainingProblem(problem)}`,
  )
}

/** Says what keeps connection draining from saving a connection. The nodes in `down` have a finding already. */
function describeGap({ problem, silent, skipped }: FamilyStatus, down: ReadonlySet<string>): string | undefined {
  if (problem?.rule === "starting") return undefined
  if (problem !== undefined) return `is inactive because ${describeDrainingProblem(problem)}`
  const nodes = silent.filter((node) => !down.has(node))
  if (nodes.length > 0) return `leaves out ${formatList(nodes)}, which ${inflect(nodes, "returns", "return")} no probes`
  return skipped === 0 ? undefined : `leaves out ${pluralize(skipped, "address", "addresses")} with too many next hops`
}

/** Makes one warning of each gap, for all nodes and families that have it. */
export function checkDraining(statuses: readonly SpeakerStatus[], down: ReadonlySet<string>): readonly HealthFinding[] {
  const gaps = statuses.flatMap(({ node, draining: { families } = { families: [] } }) =>
    [...Map.groupBy(families, (family) => describeGap(family, down))].flatMap(([gap, some]) => {
      const scope = some.length < families.length ? ` for ${formatFamilies(some)}` : ""
      return gap === undefined ? [] : { node, text: `connection draining${scope} ${gap}` }
    }),
  )
  return [...Map.groupBy(gaps, ({ text }) => text)].map(([text, all]) => {
    const nodes = deduplicate(all.map(({ node }) => node))
    return { kind: "draining-inactive", result: "warning", message: `${formatList(nodes)}: ${text}`, nodes }
  })
}
