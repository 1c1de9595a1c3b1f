import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import { ipFamilyNames } from "../../../decisions/allocation/reasons.ts"
import { type DrainingStatus, describeDrainingProblem, type LinkStatus } from "../../../decisions/draining/status.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import { deduplicate, formatList, inflect, pluralize } from "../../../diagnosis/text.ts"

/** Returns a cell for the column `KEEPS CONNS` of the table of speakers. */
export function summarizeDraining(status: DrainingStatus | undefined): string {
  if (status === undefined) return "off"
  const active = status.links.filter(({ problem }) => problem === undefined)
  return active.length === 0 ? "no" : active.length === status.links.length ? "yes" : "partly"
}

/** Returns one line for each interface and family. */
export function describeDraining({ links }: DrainingStatus): readonly string[] {
  if (links.length === 0) return ["inactive until an interface has this node's InternalIP, and gossip has started"]
  return links.map(({ family, problem, interface: name, reachable, packets: { passed = 0, limited = 0 } = {} }) => {
    if (problem !== undefined)
      return `${ipFamilyNames[family]} inactive on ${name} because ${describeDrainingProblem(problem)}`
    const flood = limited === 0 ? "" : `, ${limited} not passed in a flood`
    return `${ipFamilyNames[family]} active on ${name} with ${pluralize(reachable, "node")}, ${pluralize(passed, "packet")} passed${flood}`
  })
}

/** Says what keeps connection draining from saving a connection. The nodes in `down` have a finding already. */
function describeGap({ problem, silent, skipped }: LinkStatus, down: ReadonlySet<string>): string | undefined {
  if (problem?.rule === "starting") return undefined
  if (problem !== undefined) return `is inactive because ${describeDrainingProblem(problem)}`
  const nodes = silent.filter((node) => !down.has(node))
  if (nodes.length > 0) return `leaves out ${formatList(nodes)}, which ${inflect(nodes, "returns", "return")} no probes`
  return skipped === 0 ? undefined : `leaves out ${pluralize(skipped, "address", "addresses")} with too many next hops`
}

/** Names the part of a node that has a gap: addresses on another interface, or one of the families of its InternalIPs. */
function describeScope(link: LinkStatus, gap: string, all: readonly LinkStatus[], down: ReadonlySet<string>): string {
  if (link.addresses !== undefined) {
    const { count, first } = link.addresses
    const names = count > first.length ? [...first, `${count - first.length} more`] : first
    return ` for ${formatList(names)} on ${link.interface}`
  }
  const isWhole = all.every((other) => other.addresses !== undefined || describeGap(other, down) === gap)
  return isWhole ? "" : ` for ${ipFamilyNames[link.family]}`
}

/** Makes one line of each gap, for all nodes and families that have it. */
function listGaps(statuses: readonly SpeakerStatus[], down: ReadonlySet<string>) {
  const gaps = statuses.flatMap(({ node, draining: { links } = { links: [] } }) =>
    links.flatMap((link) => {
      const gap = describeGap(link, down)
      return gap === undefined
        ? []
        : { node, text: `connection draining${describeScope(link, gap, links, down)} ${gap}` }
    }),
  )
  return [...Map.groupBy(gaps, ({ text }) => text)].map(([text, all]) => {
    const nodes = deduplicate(all.map(({ node }) => node))
    return { message: `${formatList(nodes)}: ${text}`, nodes }
  })
}

const isAuto = ({ draining }: SpeakerStatus): boolean => draining?.auto === true

/** Warns of the gaps of the speakers for which somebody has turned connection draining on. */
export const checkDraining = (
  statuses: readonly SpeakerStatus[],
  down: ReadonlySet<string>,
): readonly HealthFinding[] =>
  listGaps(
    statuses.filter((status) => !isAuto(status)),
    down,
  ).map((gap) => ({ kind: "draining-inactive", result: "warning", ...gap }))

/** Describes the gaps of the other speakers. */
export const listDrainingNotes = (statuses: readonly SpeakerStatus[]): readonly string[] =>
  listGaps(statuses.filter(isAuto), new Set()).map(({ message }) => message)
