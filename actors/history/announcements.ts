import { describeBgp } from "../../decisions/announcement/bgp.ts"
import { describeLayer2, type Layer2Reason } from "../../decisions/announcement/layer2-reasons.ts"
import { successorIn } from "../../decisions/announcement/layer2.ts"
import { describeService, type ServiceDecision, type ServiceVerdict } from "../../decisions/announcement/service.ts"
import { type Protocol, announcedAddresses } from "../../decisions/announcement/transition.ts"
import type { Entry } from "./entry.ts"
import type { AnnouncementChanged } from "./messages.ts"

/** An entry for each protocol by which this node has begun, or stopped, to announce the Service. */
export const announcementEntries = ({ before, after, ...decided }: AnnouncementChanged): readonly Entry[] =>
  protocols.flatMap((protocol) => {
    const change = {
      protocol,
      before: announcedAddresses(before, protocol),
      after: announcedAddresses(after, protocol),
    }
    return announcementEntry(change, decided) ?? []
  })

const protocols: readonly Protocol[] = ["bgp", "layer2"]

/** Which addresses of a Service a node announces by one protocol. Absent: none. */
interface Change {
  readonly protocol: Protocol
  readonly before: readonly string[] | undefined
  readonly after: readonly string[] | undefined
}

/** Undefined: all stays as it was. */
export function announcementEntry(
  { protocol, before, after }: Change,
  { atMs, service, verdict, on }: Pick<AnnouncementChanged, "atMs" | "service" | "verdict" | "on">,
): Entry | undefined {
  if (before?.join() === after?.join()) return undefined
  const about = { atMs, service, protocol, because: reasonsOf(verdict, protocol) }
  if (after !== undefined) return { ...about, what: "announcement-begun", ips: after }
  const to = protocol === "layer2" ? leaderIn(verdict.decision, on.view.nodeName) : undefined
  return { ...about, what: "announcement-ended", ips: before ?? [], ...(to !== undefined && { to }) }
}

const leaderIn = (decision: ServiceDecision, nodeName: string): string | undefined =>
  decision.kind === "considered" ? successorIn(decision.layer2, nodeName) : undefined

export function reasonsOf({ decision, because }: ServiceVerdict, protocol: Protocol): string {
  if (decision.kind !== "considered") return because.map(describeService).join("; ")
  if (protocol === "bgp") return decision.bgp.because.map(describeBgp).join("; ")
  const reasons = decision.layer2.because.filter(({ rule }) => rule !== "interfaces")
  return reasons.map(shortLayer2).join("; ")
}

const mostCandidates = 3

/** Scores and digests are for `troupe explain`, which can show the whole election. */
function shortLayer2(reason: Layer2Reason): string {
  if (reason.rule !== "election") return describeLayer2(reason)
  const names = reason.candidates.map(({ node }) => node)
  const [leader, ...standbys] = names.slice(0, mostCandidates)
  const more = names.length > mostCandidates ? " and others" : ""
  return `leader: ${leader}; standby: ${standbys.join(", ") || "none"}${more}`
}
