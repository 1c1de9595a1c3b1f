/** Words the first line of a diagnosis, which says what works and what does not. */
import { describeMachine, expectsAnswer, isSameTarget, listClientPorts } from "./connections.ts"
import type { StepCheck } from "./diagnosis.ts"
import type { DiagnosisInput } from "./input.ts"
import type { ServicePort } from "./observations.ts"
import type { ProbePlan } from "./plan.ts"
import type { CheckSummary } from "./summary.ts"
import {
  listServiceAddresses,
  formatList,
  formatPorts,
  getFamilyName,
  pluralize,
  deduplicate,
  describeUnreachable,
  inflect,
} from "./text.ts"

/** Returns true if the check got an answer from a port at the Service's address. */
export const isAnswer = ({ step, result, isOneWay }: StepCheck): boolean =>
  result === "passed" && !isOneWay && (step === "client" || step === "ingress")

/** Returns the effect of a failure that spares some nodes, one IP family or some ports, or undefined for any other. */
export const describeEffect = (
  input: DiagnosisInput,
  plan: ProbePlan,
  checks: readonly StepCheck[],
  cause: StepCheck,
) =>
  describePartialEffect(input, plan, checks, cause) ??
  describeFamilies(input, checks, cause) ??
  describeDeadPorts(input, checks, cause) ??
  describeTotalLoss(input, checks, cause)

/** A Pod that accepts its own node may still serve no client, as under a NetworkPolicy. The client's connections decide. */
function describeTotalLoss(input: DiagnosisInput, checks: readonly StepCheck[], { address, step }: StepCheck) {
  if (address === undefined || step !== "endpoints") return undefined
  const tests = checks.filter((check) => check.address === address)
  const own = tests.filter((check) => check.step === "client")
  const hasFailed = own.length > 0 && own.every(({ result, finding }) => result === "failed" && !finding?.isPartial)
  return hasFailed && !tests.some(isAnswer) ? describeUnreachable(input.service.key, [address]) : undefined
}

function describeDeadPorts(input: DiagnosisInput, checks: readonly StepCheck[], cause: StepCheck) {
  const { address } = cause
  if (address === undefined || cause.finding?.isPartial) return undefined

  const judge = (port: ServicePort) => {
    const tests = checks.filter(
      (check) => isSameTarget(check, { ...port, address }) && (check.finding || isAnswer(check)),
    )
    const own = tests.filter(({ step }) => step === "client")
    const strongest = own.length > 0 ? own : tests.filter(({ step }) => step === "ingress")
    if (strongest.length === 0) return "untested"
    return strongest.some(isAnswer) ? "open" : "dead"
  }

  const { open, dead } = Object.groupBy(input.service.ports, judge)
  if (open === undefined || dead === undefined) return undefined
  const from = cause.step === "client" ? ` from ${describeMachine(input)}` : ""
  return `${input.service.key} does not answer on ${formatPorts(dead)} at ${address}${from}`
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
  // A client's failure counts its connections instead.
  if ((first.step === "found" && first.peer === undefined) || first.step === "announced" || first.step === "client")
    return undefined
  // The narrow link may be that of the probing node, so the failed checks do not count the affected nodes.
  if (first.finding?.cause === "large-packets-lost" || first.finding?.cause === "some-connections-fail")
    return undefined

  const field = first.peer === undefined ? "node" : "peer"
  const all =
    field === "node" ? nextHops.map(({ node }) => node) : deduplicate(checks.flatMap(({ peer }) => peer ?? []))
  const bad = all.filter((name) => failed.some((check) => check[field] === name))
  if (!bad.includes(first[field] ?? "") || bad.length === all.length) return undefined

  const addresses = formatList(first.address === undefined ? listServiceAddresses(input) : [first.address])
  const share = `${bad.length} of ${all.length} ${field === "node" ? "nodes" : "routers"} ${inflect(bad, "fails", "fail")}`
  return `${input.service.key} is unreliable at ${addresses} (${share})`
}

export function formatOutcomeLine(
  input: DiagnosisInput,
  { isClientOnly }: ProbePlan,
  checks: readonly StepCheck[],
  summary: CheckSummary,
  warnings: number,
): string {
  const { key } = input.service
  if (summary.state !== "works") return `${key} was not fully tested because ${summary.unknown[0] ?? "no check passed"}`

  const suffix = warnings === 0 ? "" : `, with ${pluralize(warnings, "warning")}`
  const answers = checks.filter(isAnswer)
  const own = answers.filter(({ step }) => step === "client")
  const proofs = own.length > 0 ? own : answers
  const addresses = formatList(deduplicate(proofs.flatMap(({ address }) => address ?? [])))
  const place = `at ${addresses} from ${own.length === 0 ? "the nodes" : describeMachine(input)}${suffix}`

  const unrouted = checks.find(({ isUnrouted }) => isUnrouted)?.address
  // No node has confirmed more than that.
  const verb = isClientOnly ? "answers" : "works"
  if (own.length === 0 || unrouted === undefined) return `${key} ${verb} ${place}`
  return `${key} ${verb} over ${getFamilyName(addresses)} ${place}; ${getFamilyName(unrouted)} was not tested`
}

/** A datagram that reaches a node may still be dropped there, or on its way to the Pod. */
export function formatSilentLine(input: DiagnosisInput, checks: readonly StepCheck[]): string {
  const nodes = deduplicate(checks.flatMap(({ isOneWay, node }) => (isOneWay && node) || []))
  const arrival = nodes.length === 0 ? "" : `; datagrams from ${describeMachine(input)} reach ${formatList(nodes)}`
  return `${input.service.key} was not fully tested because no answer was expected${arrival}`
}

/** Names addresses and ports only if others do answer. */
export function formatUnreachedLine(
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
  return `${input.service.key} ${ports.some(expectsAnswer) ? "does not answer" : "receives nothing"}${on}${at} from ${describeMachine(input)}; ${nodes}`
}
