/** Decides who announces a Service. It starts from the computed election, and corrects that by what the speakers report. */
import { getPartKey } from "../../../decisions/announcement/parts.ts"
import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { ParsedService } from "../../../config/objects.ts"
import type { Pool } from "../../../config/snapshot.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import type { DiagnosisInput, ServiceAnnouncers } from "../../../diagnosis/input.ts"
import { listServiceAddresses } from "../../../diagnosis/text.ts"
import type { BalancerView } from "../health/balancer-view.ts"
import type { ReportedAnnouncements, ReportedStatus } from "../manifests/reported-status.ts"
import { type ElectionDetail, predictAnnouncements } from "../planning/announcements.ts"
import type { SpeakerContext } from "../planning/roster.ts"
import { withObservedLeader } from "./speaker-views.ts"

/** What is known about the speakers, for all Services. */
export interface SpeakerEvidence {
  readonly view: BalancerView
  readonly statuses: readonly SpeakerStatus[]
  readonly context: SpeakerContext
  readonly reported: ReportedStatus
  /** Returns false for a node whose speaker is down or has no configuration, so that its reports are out of date. */
  readonly isCurrent: (node: string) => boolean
  /** True if the configuration is invalid, and all speakers write status objects. */
  readonly prefersReports: boolean
}

interface FoundAnnouncers extends Pick<DiagnosisInput, "announced" | "isConfirmed"> {
  /** The report of a stale configuration, if that may be why no speaker announces the Service. */
  readonly staleReport: HealthFinding | undefined
}

export function findAnnouncers(
  evidence: SpeakerEvidence,
  service: ParsedService,
  pool: Pool | undefined,
  detail?: ElectionDetail,
): FoundAnnouncers {
  const { view, statuses, context, reported, isCurrent, prefersReports } = evidence
  const key = getPartKey(service)
  const elected = predictAnnouncements(
    service,
    view.forSpeakers.endpoints.get(service.key),
    view.active,
    context,
    detail,
  )

  const isByReports = prefersReports && context.live?.getVerdicts(key) === undefined
  // The metrics come first, because the status objects of the same versions can be out of date.
  const measured = isByReports ? undefined : view.getAnnouncers(key)
  const { layer2 = [], bgp = [] } = measured ?? reported.announced.get(key) ?? {}
  const current = { layer2: layer2.filter(isCurrent), bgp: bgp.filter(({ node }) => isCurrent(node)) }

  const isReported = current.layer2.length + current.bgp.length > 0
  const isExpected = elected.layer2 !== undefined || elected.bgp.length > 0
  const staleReport = isExpected && !isReported ? view.staleReport : undefined

  const unasked = current.layer2.filter((node) => statuses.length === 0 || view.unaskable.has(node))
  const announced =
    isByReports || staleReport !== undefined
      ? trustReports(elected, service, current)
      : withObservedLeader(elected, service, pool, statuses, unasked)
  return { announced, isConfirmed: isReported || statuses.length > 0, staleReport }
}

/** With an invalid configuration, the speakers keep an earlier one. Then only their reports tell who announces. */
function trustReports(
  predicted: ServiceAnnouncers,
  service: ParsedService,
  { layer2: [node], bgp }: ReportedAnnouncements,
): ServiceAnnouncers {
  const isSilent = node === undefined && bgp.length === 0
  // The objects may show a better reason than the configuration.
  if (isSilent && predicted.layer2 === undefined && predicted.bgp.length === 0) return predicted
  const [prefix = ""] = listServiceAddresses({ service })
  return omitUndefined<ServiceAnnouncers>({
    layer2: node === undefined ? undefined : { node, interfaces: "all" },
    bgp: bgp.map((route) => ({ ...route, prefix })).sort((a, b) => (a.node < b.node ? -1 : 1)),
    verdicts: isSilent ? new Map() : predicted.verdicts,
  })
}
