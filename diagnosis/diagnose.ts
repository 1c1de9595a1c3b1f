import { omitUndefined } from "../common/omit-undefined.ts"
import { quoteText, toSingleLine } from "../common/plain-text.ts"
import {
  type Advice,
  type Diagnosis,
  type DiagnosisFinding,
  type ServiceCheck,
  type DiagnosisStep,
  type StepCheck,
  type StepName,
  stepNames,
} from "./diagnosis.ts"
import { formatSummaryLine } from "./summary-line.ts"
import { findIgnoredRequests } from "./ignored.ts"
import { checkFlapping, summarizePast } from "./flapping.ts"
import type { DiagnosisInput } from "./input.ts"
import { isAnnounced, planProbes, type ProbePlan } from "./plan.ts"
import { isProbeInapplicable, getObservation, buildUnknownCheck, buildUntestableCheck } from "./checks.ts"
import { findServiceReport, preferReported } from "./reported.ts"
import { checkAddress } from "./steps/address.ts"
import { checkAnnounced } from "./steps/announced.ts"
import { describeMachine } from "./connections.ts"
import { selectCause, weighChecks } from "./evidence.ts"
import { checkConnections } from "./steps/client.ts"
import { checkEndpoints } from "./steps/endpoints.ts"
import { checkResolution, checkSpeakerReports } from "./steps/resolution.ts"
import { checkIngress, checkSourceRanges } from "./steps/ingress.ts"
import { checkNeighbors } from "./steps/metallb/neighbors.ts"
import { checkReturnPath } from "./steps/return-path.ts"
import { checkRoutes } from "./steps/routes.ts"
import { checkTroupe } from "./steps/troupe.ts"
import { summarizeChecks } from "./summary.ts"
import { collectWarnings } from "./warnings.ts"
import { listServiceAddresses, deduplicate, getProductName } from "./text.ts"
import { describeEffect, formatOutcomeLine, formatSilentLine, formatUnreachedLine, isAnswer } from "./verdict-line.ts"

const emptyFields = {
  steps: [],
  checks: [],
  evidence: [],
  candidates: [],
  fix: [],
  commands: [],
  warnings: [],
  untested: [],
}

/** Checks one Service and finds the cause of the first failure. No text of the result contains a line break. */
export function diagnose(input: DiagnosisInput): Diagnosis {
  const { service, allocation, network } = input
  const ignored = findIgnoredRequests(input)
  const reportUnmanaged = (field: string, value: string): Diagnosis => ({
    ...emptyFields,
    warnings: ignored.map(({ message }) => toSingleLine(message)),
    fix: ignored.flatMap(({ fix }) => fix),
    service: service.key,
    state: "unmanaged",
    ...(input.metallb?.isMixed === false && { metallb: "all" }),
    line: `${service.key} is not managed by ${getProductName(input)}: its ${field} is ${value}`,
  })
  if (service.type !== "LoadBalancer") return reportUnmanaged("type", service.type)
  if (allocation.kind === "other-class")
    return reportUnmanaged(
      "loadBalancerClass",
      allocation.serviceClass === "" ? "not set" : quoteText(allocation.serviceClass),
    )

  const plan = planProbes(input)
  const results = runChecks(input, plan)
  const weighed = weighChecks(input, results)
  const checks = [
    ...withGaps(weighed.checks),
    ...ignored.map(({ message, fix }): StepCheck => ({ step: "address", ...buildUnknownCheck({}, message, { fix }) })),
  ].map((check) => ({ ...check, message: toSingleLine(check.message) }))
  const summary = summarizeChecks(checks)
  const cause = selectCause(checks)
  const finding =
    cause?.finding &&
    preferReported(input, cause.finding, cause.finding.suspects ?? (cause.node ? [cause.node] : plan.announcers))
  const common = {
    ...emptyFields,
    service: service.key,
    state: summary.state,
    steps: stepNames.map((step) => summarizeStep(step, checks)),
    checks: checks.map(({ step, result, message, untestable, address, protocol, port, node, peer, client }) =>
      omitUndefined<StepCheck>({ step, address, protocol, port, node, peer, client, result, message, untestable }),
    ),
    warnings: deduplicate([...weighed.warnings, ...collectWarnings(input)])
      .filter((warning) => !finding?.evidence?.includes(warning))
      .filter((warning) => !(plan.hasMetallb && finding && warning.startsWith(finding.reason)))
      .map(toSingleLine)
      .filter((warning) => !checks.some(({ result, message }) => result !== "not-applicable" && message === warning)),
    past: summarizePast(input),
    metallb: findMetallbShare(input, plan),
    unsteady: results.some(({ finding }) => finding?.cause === "some-connections-fail") || undefined,
  }
  if (cause !== undefined && finding !== undefined) {
    const earlier = checks
      .slice(0, checks.indexOf(cause))
      .filter(({ needsClient }) => cause.step !== "client" || !needsClient)
    const isComplete = summarizeChecks(earlier).unknown.length === 0 && hasAllAnswers(input, plan)
    const effect = describeEffect(input, plan, checks, cause) ?? finding.effect
    return omitUndefined({ ...common, ...toCauseFields({ ...finding, effect }, isComplete) })
  }
  const isSilent = summary.unknown.join() === noAnswer
  const unreached = checks.filter(({ isUnreached }) => isUnreached)
  // What the nodes have found stands above guesses about the client's network.
  const report = unreached[0] && findServiceReport(input, plan.announcers)
  const known: Pick<StepCheck, "message" | "advice"> | undefined =
    report ??
    (unreached[0] &&
      checks.find(({ result, untestable, isUnreached }) => result === "unknown" && !untestable && !isUnreached))
  const {
    candidates = [],
    fix = [],
    commands = [],
  } = (unreached[0] ?? checks.find(({ advice }) => advice))?.advice ?? {}
  return omitUndefined({
    ...common,
    candidates: (known === undefined ? candidates : (known.advice?.candidates ?? [])).map(sanitize),
    fix: [...(report?.fix ?? []), ...fix].map(sanitize),
    commands: commands.map(sanitize),
    warnings: common.warnings.filter((warning) => warning !== report?.message),
    line:
      unreached.length > 0
        ? formatUnreachedLine(input, checks, unreached, known)
        : isSilent
          ? formatSilentLine(input, checks)
          : formatOutcomeLine(input, plan, checks, summary, common.warnings.length),
    unreachedFrom: unreached.length > 0 ? describeMachine(input) : undefined,
    silent: isSilent || undefined,
    untested: summary.state === "works" ? summary.untestable : [],
    skippedReason: network.kind === "skipped" ? network.reason : undefined,
  })
}

/**
 * Runs a Service's diagnostic checks, and lists root causes before their symptoms. For example, a dead endpoint or a wrong return
 * path also makes the checks of incoming traffic fail. A step is skipped only if it lacks its input.
 */
function runChecks(input: DiagnosisInput, plan: ProbePlan): readonly StepCheck[] {
  const checks: StepCheck[] = []
  const add = (step: StepName, more: readonly ServiceCheck[]) =>
    checks.push(...more.map((check) => ({ step, ...check })))
  add("troupe", checkTroupe(input, plan))
  add("address", checkAddress(input))
  if (listServiceAddresses(input).length === 0) return checks
  add("announced", [...checkAnnounced(input, plan), ...checkFlapping(input)])
  if (!isAnnounced(plan)) return checks
  add("ingress", checkSourceRanges(input))
  if (input.network.kind === "skipped") {
    add("found", checkSpeakerReports(input))
    const skipped = buildUnknownCheck({}, `the network was not probed (${input.network.reason})`)
    for (const step of ["found", "ingress", "endpoints", "return-path", "client"] as const) add(step, [skipped])
    return checks
  }
  if (plan.hasMetallb) {
    add("found", checkNeighbors(input, plan))
    const message = "MetalLB's nodes cannot probe"
    for (const step of ["ingress", "endpoints", "return-path"] as const)
      add(step, [buildUntestableCheck({}, ["outside"], message)])
    add("client", checkConnections(input, plan))
    return checks
  }
  add("found", [...checkResolution(input, plan), ...checkRoutes(input, plan)])
  add("return-path", checkReturnPath(input, plan))
  add("endpoints", checkEndpoints(input, plan))
  add("ingress", checkIngress(input, plan))
  add("client", checkConnections(input, plan))
  add(
    "announced",
    input.missingHistories.map((name) => buildUnknownCheck({}, `the event history of ${name} could not be read`)),
  )
  return checks
}

function findMetallbShare({ metallb }: DiagnosisInput, { hasMetallb }: ProbePlan): Diagnosis["metallb"] {
  if (metallb?.isMixed) return hasMetallb ? "some" : undefined
  return metallb && "all"
}

const noAnswer = "no port has answered"

/** Neither a step that checked nothing nor a Service of which no port has answered may pass. */
function withGaps(checks: readonly StepCheck[]): readonly StepCheck[] {
  if (checks.some(({ result }) => result === "failed")) return checks
  const empty = stepNames.filter((step) => !checks.some((check) => check.step === step))
  const all = [
    ...checks,
    ...empty.map((step) => ({ step, ...buildUnknownCheck({}, `the step "${step}" found nothing to test`) })),
  ]
  if (summarizeChecks(all).state !== "works" || all.some(isAnswer)) return all
  const fix = [{ text: "Send a request with the application's own client" }]
  return [...all, { step: "client", ...buildUnknownCheck({}, noAnswer, { fix }) }]
}

const sanitize = ({ text, run }: Advice): Advice =>
  omitUndefined({ text: text && toSingleLine(text), run: run && toSingleLine(run) })

const hasAllAnswers = (input: DiagnosisInput, { probeNames }: ProbePlan): boolean =>
  input.network.kind === "skipped" ||
  [...probeNames].every(([node, names]) =>
    names.every((name) => getObservation(input, node, name) !== undefined || isProbeInapplicable(input, node, name)),
  )

/** Builds the fields of a diagnosis that explain the first failed check: its cause, the evidence and the fix. */
function toCauseFields(finding: DiagnosisFinding, isComplete: boolean) {
  const { cause, certainty = "certain", evidence = [], candidates = [], fix, commands = [] } = finding
  const caveat = isComplete ? [] : ["Some diagnostic checks did not complete, so the reported cause may be wrong."]
  return {
    line: toSingleLine(formatSummaryLine(finding)),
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

function summarizeStep(step: StepName, all: readonly StepCheck[]): DiagnosisStep {
  const checks = all.filter((check) => check.step === step)
  if (checks.length === 0) return { step, result: "unknown", text: "there is nothing to test yet" }
  const { state, failed, unknown } = summarizeChecks(checks)
  const messages =
    [failed, unknown].find((list) => list.length > 0) ?? deduplicate(checks.map(({ message }) => message))
  const more = messages.length > maxMessages ? [`${messages.length - maxMessages} more`] : []
  const result = checks.every((check) => check.result === "not-applicable")
    ? "not-applicable"
    : ({ works: "passed", broken: "failed", unknown: "unknown" } as const)[state]
  return { step, result, text: [...messages.slice(0, maxMessages), ...more].join("; ") }
}
