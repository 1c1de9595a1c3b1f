import { isDeepStrictEqual } from "node:util"
import type { Log } from "../../common/log.ts"
import { type ClusterApi, maxServiceFindings, type ServiceFinding } from "../../config/cluster-api.ts"

/** The Service problems that this speaker last reported to the controller in its ServiceReport object. */
export interface LastServiceReport {
  readonly findings: readonly ServiceFinding[]
  readonly atMs: number
  /** The number of Service problems that did not fit into the ServiceReport. */
  readonly omittedCount: number
}

export const noServiceReport: LastServiceReport = {
  findings: [],
  atMs: Number.NEGATIVE_INFINITY,
  omittedCount: 0,
}

/**
 * The interval at which a speaker repeats its list of Service problems. The controller ignores a list that is not
 * repeated.
 */
const repeatReportMs = 15_000

/** Reports detected Service problems to the controller in a ServiceReport object: on change, and every 15 s while any remain. */
export function reportFindings(
  lastReport: LastServiceReport,
  allProblems: readonly ServiceFinding[],
  { self, nowMs, api, log }: ReportContext,
): LastServiceReport {
  const findings = allProblems.slice(0, maxServiceFindings)
  const omittedCount = allProblems.length - findings.length
  if (omittedCount > 0 && lastReport.omittedCount === 0)
    log.warn("this speaker found too many problems with Services, so it reports only some of them to the controller", {
      event: "serviceReport",
      reported: findings.length,
      omittedCount,
    })
  const isDue = findings.length > 0 && nowMs - lastReport.atMs >= repeatReportMs
  if (!isDue && isDeepStrictEqual(findings, lastReport.findings)) return { ...lastReport, omittedCount }
  api.reportServices({ nodeName: self, findings })
  return { findings, atMs: nowMs, omittedCount }
}

interface ReportContext {
  readonly self: string
  readonly nowMs: number
  readonly api: Pick<ClusterApi, "reportServices">
  readonly log: Log
}
