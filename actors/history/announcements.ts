import { omitUndefined } from "../../common/omit-undefined.ts"
import { describeBgpReason } from "../../decisions/announcement/bgp.ts"
import { describeLayer2Reason, type Layer2Reason } from "../../decisions/announcement/layer2-reasons.ts"
import { findSuccessor } from "../../decisions/announcement/layer2.ts"
import { describeServiceReason, type ServiceVerdict } from "../../decisions/announcement/service.ts"
import { type AnnouncementProtocol, listAnnouncedAddresses } from "../../decisions/announcement/transition.ts"
import type { HistoryEntry } from "./entry.ts"
import type { AnnouncementChanged } from "./messages.ts"

/** Returns one entry for each protocol in which this node started or stopped announcing the Service. */
export const buildAnnounceEntries = ({ before, after, ...decided }: AnnouncementChanged): readonly HistoryEntry[] =>
  protocols.flatMap((protocol) => {
    const change = {
      protocol,
      before: listAnnouncedAddresses(before, protocol),
      after: listAnnouncedAddresses(after, protocol),
    }
    return buildAnnounceEntry(change, decided) ?? []
  })

const protocols: readonly AnnouncementProtocol[] = ["bgp", "layer2"]

/** The addresses of a Service that a node announces with one protocol, before and after a change. Undefined means none. */
interface Change {
  readonly protocol: AnnouncementProtocol
  readonly before: readonly string[] | undefined
  readonly after: readonly string[] | undefined
}

/** Returns undefined if the announced addresses are unchanged. */
function buildAnnounceEntry(
  { protocol, before, after }: Change,
  { atMs, service, verdict, nodeName }: Omit<AnnouncementChanged, "before" | "after">,
): HistoryEntry | undefined {
  if (before?.join() === after?.join()) return undefined
  const common = { atMs, service, protocol, reason: describeReasons(verdict, protocol) }
  if (after !== undefined) return { ...common, type: "announcement-started", ips: after }
  const { decision } = verdict
  const isLayer2 = protocol === "layer2" && decision.kind === "considered"
  const to = isLayer2 ? findSuccessor(decision.layer2, nodeName) : undefined
  return omitUndefined({ ...common, type: "announcement-ended", ips: before ?? [], to })
}

/** Returns one line that explains why a node does or does not announce a Service with `protocol`. */
function describeReasons(
  { decision, reasons: serviceReasons }: ServiceVerdict,
  protocol: AnnouncementProtocol,
): string {
  if (decision.kind !== "considered") return serviceReasons.map(describeServiceReason).join("; ")
  if (protocol === "bgp") return decision.bgp.reasons.map(describeBgpReason).join("; ")
  const reasons = decision.layer2.reasons.filter(({ rule }) => rule !== "interfaces")
  return reasons.map(summarizeLayer2).join("; ")
}

const maxCandidates = 3

/** Summarizes a layer 2 election by naming the elected node and the nodes that are next in line. */
function summarizeLayer2(reason: Layer2Reason): string {
  if (reason.rule !== "election") return describeLayer2Reason(reason)
  const names = reason.candidates.map(({ node }) => node)
  const [leader, ...standbys] = names.slice(0, maxCandidates)
  const more = names.length > maxCandidates ? " and others" : ""
  return `leader: ${leader}; standby: ${standbys.join(", ") || "none"}${more}`
}
