import { omitUndefined } from "../common/omit-undefined.ts"
import { quoteUntrustedText, toSingleLine } from "../common/plain-text.ts"
import {
  type TroubleshootingAdvice,
  type ServiceReachabilityDiagnosis,
  type DiagnosisFinding,
  type ServiceDiagnosticCheck,
  type ServiceTroubleshootingStep,
  type DiagnosisStepName,
  diagnosisStepNames,
} from "./diagnosis.ts"
import { formatServiceFailureSummary } from "./summary-line.ts"
import { checkAnnouncementFlapping } from "./flapping.ts"
import type { ServiceDiagnosisInput } from "./input.ts"
import { planDiagnosisProbes, type DiagnosisProbePlan } from "./plan.ts"
import { isDiagnosticProbeInapplicable, getDataCollectedByDiagnosticProbe, buildInconclusiveCheck } from "./checks.ts"
import { checkAddressAssignment } from "./steps/address.ts"
import { checkServiceAnnounced } from "./steps/announced.ts"
import { checkEndpointConnectivity } from "./steps/endpoints.ts"
import { checkArpNdpResolution, checkServiceReachableCondition } from "./steps/resolution.ts"
import { checkServicePortsReachable, checkLoadBalancerSourceRanges } from "./steps/ingress.ts"
import { checkRouteBackToClient } from "./steps/return-path.ts"
import { checkRoutesOnRouters } from "./steps/routes.ts"
import { summarizeDiagnosticChecks, type DiagnosticCheckSummary } from "./summary.ts"
import { collectDiagnosisWarnings } from "./warnings.ts"
import {
  listServiceAddresses,
  formatList,
  pluralize,
  formatPorts,
  deduplicate,
  selectSingularOrPlural,
} from "./text.ts"

type StepCheck = ServiceDiagnosticCheck & { readonly step: DiagnosisStepName }

const emptyFields = { steps: [], checks: [], evidence: [], candidates: [], fix: [], commands: [], warnings: [] }

/** Checks one Service and finds the cause of the first failure. No text of the result contains a line break. */
export function diagnoseServiceReachability(input: ServiceDiagnosisInput): ServiceReachabilityDiagnosis {
  const { service, allocation, network } = input
  const reportUnmanaged = (field: string, value: string): ServiceReachabilityDiagnosis => ({
    ...emptyFields,
    service: service.key,
    state: "unmanaged",
    line: `${service.key} is not managed by Troupe: its ${field} is ${value}`,
  })
  if (service.type !== "LoadBalancer") return reportUnmanaged("type", service.type)
  if (allocation.kind === "other-class")
    return reportUnmanaged(
      "loadBalancerClass",
      allocation.serviceClass === "" ? "not set" : quoteUntrustedText(allocation.serviceClass),
    )

  const plan = planDiagnosisProbes(input)
  const checks = runChecks(input, plan).map((check) => ({ ...check, message: toSingleLine(check.message) }))
  const summary = summarizeDiagnosticChecks(checks)
  const common = {
    ...emptyFields,
    service: service.key,
    state: summary.state,
    steps: diagnosisStepNames.map((step) => summarizeStep(step, checks)),
    checks: checks.map((check): StepCheck => omitUndefined({ ...check, finding: undefined })),
    warnings: collectDiagnosisWarnings(input).map(toSingleLine),
  }
  const failedAt = checks.findIndex(({ result }) => result === "failed")
  const finding = checks[failedAt]?.finding
  if (finding !== undefined) {
    const isComplete =
      summarizeDiagnosticChecks(checks.slice(0, failedAt)).unknown.length === 0 && hasAllAnswers(input, plan)
    return { ...common, ...toCauseFields(finding, isComplete) }
  }
  return omitUndefined({
    ...common,
    line: formatOutcomeLine(input, plan, checks, summary, common.warnings.length),
    skippedReason: network.kind === "skipped" ? network.reason : undefined,
  })
}

/**
 * Runs a Service's diagnostic checks, and lists root causes before their symptoms. For example, a dead endpoint or a wrong return
 * path also makes the checks of incoming traffic fail.
 */
function runChecks(input: ServiceDiagnosisInput, plan: DiagnosisProbePlan): readonly StepCheck[] {
  const checks: StepCheck[] = []
  const add = (step: DiagnosisStepName, more: readonly ServiceDiagnosticCheck[]) =>
    checks.push(...more.map((check) => ({ step, ...check })))
  const hasFailed = () => checks.some(({ result }) => result === "failed")
  add("address", checkAddressAssignment(input))
  if (hasFailed()) return checks
  add("announced", [...checkServiceAnnounced(input, plan), ...checkAnnouncementFlapping(input)])
  if (hasFailed()) return checks
  add("ingress", checkLoadBalancerSourceRanges(input))
  if (input.network.kind === "skipped") {
    add("found", checkServiceReachableCondition(input))
    const skipped = buildInconclusiveCheck({}, `the network was not probed (${input.network.reason})`)
    for (const step of ["found", "ingress", "endpoints", "return-path"] as const) add(step, [skipped])
    return checks
  }
  add("found", [...checkArpNdpResolution(input, plan), ...checkRoutesOnRouters(input, plan)])
  const isFound = !hasFailed()
  if (isFound) add("return-path", checkRouteBackToClient(input, plan))
  add("endpoints", checkEndpointConnectivity(input, plan))
  if (isFound) add("ingress", checkServicePortsReachable(input, plan))
  add(
    "announced",
    input.missingHistories.map((name) => buildInconclusiveCheck({}, `the event history of ${name} could not be read`)),
  )
  return checks
}

const hasAllAnswers = (input: ServiceDiagnosisInput, { probeNames }: DiagnosisProbePlan): boolean =>
  input.network.kind === "skipped" ||
  [...probeNames].every(([node, names]) =>
    names.every(
      (name) =>
        getDataCollectedByDiagnosticProbe(input, node, name) !== undefined ||
        isDiagnosticProbeInapplicable(input, node, name),
    ),
  )

/** Builds the fields of a diagnosis that explain the first failed check: its cause, the evidence and the fix. */
function toCauseFields(finding: DiagnosisFinding, isComplete: boolean) {
  const { cause, certainty = "certain", evidence = [], candidates = [], fix, commands = [] } = finding
  const caveat = isComplete ? [] : ["Some diagnostic checks did not complete, so the reported cause may be wrong."]
  const sanitize = ({ text, run }: TroubleshootingAdvice): TroubleshootingAdvice =>
    omitUndefined({ text: text && toSingleLine(text), run: run && toSingleLine(run) })
  return {
    line: toSingleLine(formatServiceFailureSummary(finding)),
    cause,
    reason: toSingleLine(finding.reason),
    // If an earlier check or a network probe did not finish, the diagnosis may have missed the real cause.
    certainty: isComplete ? certainty : "probable",
    evidence: [...evidence, ...caveat].map(toSingleLine),
    candidates: candidates.map(sanitize),
    fix: fix.map(sanitize),
    commands: commands.map(sanitize),
  } as const
}

const maxMessages = 4

function summarizeStep(step: DiagnosisStepName, all: readonly StepCheck[]): ServiceTroubleshootingStep {
  const checks = all.filter((check) => check.step === step)
  if (checks.length === 0) return { step, result: "unknown", text: "skipped because an earlier check failed" }
  const { state, failed, unknown } = summarizeDiagnosticChecks(checks)
  const messages =
    [failed, unknown].find((list) => list.length > 0) ?? deduplicate(checks.map(({ message }) => message))
  const more = messages.length > maxMessages ? [`${messages.length - maxMessages} more`] : []
  const result = checks.every((check) => check.result === "not-applicable")
    ? "not-applicable"
    : ({ works: "passed", broken: "failed", unknown: "unknown" } as const)[state]
  return { step, result, text: [...messages.slice(0, maxMessages), ...more].join("; ") }
}

function formatOutcomeLine(
  input: ServiceDiagnosisInput,
  { announcers }: DiagnosisProbePlan,
  checks: readonly StepCheck[],
  summary: DiagnosticCheckSummary,
  warnings: number,
): string {
  const { key, ports } = input.service
  if (summary.state !== "works")
    return `${key} was not fully tested for reachability because ${formatList(summary.unknown, 2)}`
  const announces = `${formatList(announcers)} ${selectSingularOrPlural(announcers, "announces", "announce")} ${formatList(listServiceAddresses(input))}`
  const open = ports.filter(({ protocol, port }) =>
    checks.some(
      (check) =>
        check.step === "ingress" && check.result === "passed" && check.protocol === protocol && check.port === port,
    ),
  )
  const warningCount = pluralize(warnings, "warning")
  if (open.length === 0) {
    const verdict =
      warnings === 0
        ? `${key} passed all checks that could be run`
        : `${key} passed all checks that could be run, with ${warningCount}`
    return [`${verdict}: ${announces}.`, ...summary.untestable].join(" ")
  }
  const accepts = `${formatPorts(open)} ${selectSingularOrPlural(open, "accepts", "accept")} connections`
  const verdict = warnings === 0 ? `${key} works` : `${key} works now, with ${warningCount}`
  return [`${verdict}: ${announces}, and ${accepts}.`, ...summary.untestable].join(" ")
}
