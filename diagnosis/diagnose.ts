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
import { isProbeInapplicable, getObservation, buildUnknownCheck } from "./checks.ts"
import { findServiceReport, preferReported } from "./reported.ts"
import { checkAddress } from "./steps/address.ts"
import { checkAnnounced } from "./steps/announced.ts"
import { describeMachine, listClientPorts } from "./connections.ts"
import { selectCause, weighChecks } from "./evidence.ts"
import { checkConnections } from "./steps/client.ts"
import { checkEndpoints } from "./steps/endpoints.ts"
import { checkResolution, checkSpeakerReports } from "./steps/resolution.ts"
import { checkIngress, checkSourceRanges } from "./steps/ingress.ts"
import { checkReturnPath } from "./steps/return-path.ts"
import { checkRoutes } from "./steps/routes.ts"
import { checkTroupe } from "./steps/troupe.ts"
import { summarizeChecks, type CheckSummary } from "./summary.ts"
import { collectWarnings } from "./warnings.ts"
import {
  listServiceAddresses,
  formatList,
  formatPorts,
  getFamilyName,
  pluralize,
  deduplicate,
  inflect,
} from "./text.ts"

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
    line: `${service.key} is not managed by Troupe: its ${field} is ${value}`,
  })
  if (service.type !== "LoadBalancer") return reportUnmanaged("type", service.type)
  if (allocation.kind === "other-class")
    return reportUnmanaged(
      "loadBalancerClass",
      allocation.serviceClass === "" ? "not set" : quoteText(allocation.serviceClass),
    )

  const plan = planProbes(input)
  const weighed = weighChecks(input, runChecks(input, plan))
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
      .map(toSingleLine)
      .filter((warning) => !checks.some(({ result, message }) => result !== "not-applicable" && message === warning)),
    past: summarizePast(input),
  }
  if (cause !== undefined && finding !== undefined) {
    const earlier = checks
      .slice(0, checks.indexOf(cause))
      .filter(({ needsClient }) => cause.step !== "client" || !needsClient)
    const isComplete = summarizeChecks(earlier).unknown.length === 0 && hasAllAnswers(input, plan)
    const effect =
      describePartialEffect(input, plan, checks, cause) ?? describeFamilies(input, checks, cause) ?? finding.effect
    return omitUndefined({ ...common, ...toCauseFields({ ...finding, effect }, isComplete) })
  }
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
        : formatOutcomeLine(input, checks, summary, common.warnings.length),
    unreachedFrom: unreached.length > 0 ? describeMachine(input) : undefined,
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

/** Returns true if the check got an answer from a port at the Service's address. */
const isAnswer = ({ step, result }: StepCheck): boolean =>
  result === "passed" && (step === "client" || step === "ingress")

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
  return [...all, { step: "client", ...buildUnknownCheck({}, "no port has answered", { fix }) }]
}

/** Returns the effect of a failure that takes one address of a dual-stack Service, and spares the other. */
function describeFamilies(input: DiagnosisInput, checks: readonly StepCheck[], { address }: StepCheck) {
  const other = listServiceAddresses(input).find((one) => one !== address)
  if (address === undefined || other === undefined) return undefined
  const hasAnswered = (at: string) => checks.some((check) => isAnswer(check) && check.address === at)
  const isSpared = !checks.some(({ result, address: at = other }) => result === "failed" && at === other)
  if (hasAnswered(address) || !hasAnswered(other) || !isSpared) return undefined
  return `${input.service.key} works over ${getFamilyName(other)}, but not over ${getFamilyName(address)} (${address})`
}

/** Returns the effect of a failure that is limited to some of the next hops or routers, or undefined for any other. */
function describePartialEffect(
  input: DiagnosisInput,
  { nextHops }: ProbePlan,
  checks: readonly StepCheck[],
  first: StepCheck,
): string | undefined {
  const failed = checks.filter(({ result }) => result === "failed")
  // A client's connection tests only one of the next hops.
  if ((first.step === "found" && first.peer === undefined) || first.step === "announced" || first.step === "client")
    return undefined
  // The narrow link may be that of the probing node, so the failed checks do not count the affected nodes.
  if (first.finding?.cause === "large-packets-lost") return undefined
  const field = first.peer === undefined ? "node" : "peer"
  const all =
    field === "node" ? nextHops.map(({ node }) => node) : deduplicate(checks.flatMap(({ peer }) => peer ?? []))
  const bad = all.filter((name) => failed.some((check) => check[field] === name))
  if (!bad.includes(first[field] ?? "") || bad.length === all.length) return undefined
  const addresses = formatList(first.address === undefined ? listServiceAddresses(input) : [first.address])
  const share = `${bad.length} of ${all.length} ${field === "node" ? "nodes" : "routers"} ${inflect(bad, "fails", "fail")}`
  return `${input.service.key} is unreliable at ${addresses} (${share})`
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

function formatOutcomeLine(
  input: DiagnosisInput,
  checks: readonly StepCheck[],
  summary: CheckSummary,
  warnings: number,
): string {
  const { key } = input.service
  if (summary.state !== "works") return `${key} was not fully tested because ${summary.unknown[0] ?? "no check passed"}`
  const suffix = warnings === 0 ? "" : `, with ${pluralize(warnings, "warning")}`
  const answers = checks.filter(isAnswer)
  const own = answers.filter(({ step }) => step === "client")
  const addresses = deduplicate((own.length > 0 ? own : answers).flatMap(({ address }) => address ?? []))
  return `${key} works at ${formatList(addresses)} from ${own.length > 0 ? describeMachine(input) : "the nodes"}${suffix}`
}

/** Names addresses and ports only if others do answer. */
function formatUnreachedLine(
  input: DiagnosisInput,
  checks: readonly StepCheck[],
  unreached: readonly StepCheck[],
  known: Pick<StepCheck, "message"> | undefined,
) {
  const addresses = deduplicate(unreached.flatMap(({ address }) => address ?? []))
  const tried = listClientPorts(input)
  const ports = tried.filter(({ protocol, port }) =>
    unreached.some((one) => one.protocol === protocol && one.port === port),
  )
  const at = addresses.length < listServiceAddresses(input).length ? ` at ${formatList(addresses)}` : ""
  const on = ports.length < tried.length ? ` on ${formatPorts(ports)}` : ""
  const isOpen = ({ address, protocol, port }: StepCheck) =>
    checks.some((one) => isAnswer(one) && one.address === address && one.protocol === protocol && one.port === port)
  const nodes = unreached.every(isOpen)
    ? `it works from the nodes${known === undefined ? "" : `, but ${known.message}`}`
    : (known?.message ?? "the nodes cannot test it")
  return `${input.service.key} does not answer${at}${on} from ${describeMachine(input)}; ${nodes}`
}
