import type { DiagnosisFinding, ServiceCheck, CheckSubject } from "./diagnosis.ts"
import type { DiagnosisInput } from "./input.ts"
import type { ObservationByProbe, ProbeResult, ProbeName } from "./observations.ts"

/** Returns a node's answer to one probe, or the reason why there is none. */
function getProbeResult<Name extends ProbeName>(
  { network }: DiagnosisInput,
  node: string,
  probeName: Name,
): ProbeResult<ObservationByProbe[Name]> {
  const toFailure = (message: string) => ({ error: { reason: "failed", message } }) as const
  if (network.kind === "skipped") return toFailure(network.reason)
  const observed = network.observations.find(
    (result) => result.node === node && result.answers[probeName] !== undefined,
  )
  return observed?.answers[probeName] ?? toFailure("no result was received")
}

/** Returns what a node observed, or undefined if it could not run the probe. */
export function getProbeObservation<Name extends ProbeName>(
  input: DiagnosisInput,
  node: string,
  probeName: Name,
): ObservationByProbe[Name] | undefined {
  const answer = getProbeResult(input, node, probeName)
  return "observation" in answer ? answer.observation : undefined
}

/** Returns true if the node reported that the probe does not apply to this Service. */
export function isProbeInapplicable(input: DiagnosisInput, node: string, probeName: ProbeName): boolean {
  const answer = getProbeResult(input, node, probeName)
  return !("observation" in answer) && answer.error.reason === "not-applicable"
}

/** Builds a check that passed. `message` states the observation. */
export const buildPassedCheck = (subject: CheckSubject, message: string): ServiceCheck => ({
  ...subject,
  result: "passed",
  message,
})

/** Builds a check that could not be completed. `message` states why. */
export const buildUnknownCheck = (subject: CheckSubject, message: string): ServiceCheck => ({
  ...subject,
  result: "unknown",
  message,
})

/** Builds a check that failed, with the finding that explains it. */
export const buildFailedCheck = (subject: CheckSubject, finding: DiagnosisFinding): ServiceCheck => ({
  ...subject,
  result: "failed",
  message: finding.measured,
  finding,
})

/** Builds a check that no probe from inside the cluster can decide. `description` is a noun phrase for the summary line. */
export const buildUntestableCheck = (subject: CheckSubject, description: string, message: string): ServiceCheck => ({
  ...buildUnknownCheck(subject, message),
  untestable: description,
})

/** Builds a check with the result `unknown`, for a probe that `node` did not complete. */
export function buildMissingProbeResultCheck(
  input: DiagnosisInput,
  node: string,
  probeName: ProbeName,
  subject: CheckSubject,
): ServiceCheck {
  const answer = getProbeResult(input, node, probeName)
  const reason = "observation" in answer ? "the result is incomplete" : answer.error.message
  return buildUnknownCheck(subject, `the ${probeName} probe on ${node} did not complete (${reason})`)
}
