import type { DiagnosisFinding, ServiceCheck, CheckSubject } from "./diagnosis.ts"
import type { DiagnosisInput } from "./input.ts"
import type { ObservationByProbe, ProbeResult, ProbeName } from "./observations.ts"

/** Returns the result of one diagnostic probe on a node, or an error that says why the result is missing. */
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
  return observed?.answers[probeName] ?? toFailure("no probe result was received from the speaker")
}

/** Returns the data that a diagnostic probe collected on a node, or undefined if the probe could not run. */
export function getObservation<Name extends ProbeName>(
  input: DiagnosisInput,
  node: string,
  probeName: Name,
): ObservationByProbe[Name] | undefined {
  const answer = getProbeResult(input, node, probeName)
  return "observation" in answer ? answer.observation : undefined
}

/** Returns true if the node's speaker reported that the diagnostic test `probeName` does not apply to the Service. */
export function isProbeInapplicable(input: DiagnosisInput, node: string, probeName: ProbeName): boolean {
  const answer = getProbeResult(input, node, probeName)
  return !("observation" in answer) && answer.error.reason === "not-applicable"
}

/** Builds a check that passed. `message` states the observation. */
export const buildPassedCheck = (target: CheckSubject, message: string): ServiceCheck => ({
  ...target,
  result: "passed",
  message,
})

/** Builds the result of a diagnostic check that could not be completed. `message` states why. */
export const buildUnknownCheck = (target: CheckSubject, message: string): ServiceCheck => ({
  ...target,
  result: "unknown",
  message,
})

/** Builds a check that failed, with the finding that explains it. */
export const buildFailedCheck = (target: CheckSubject, finding: DiagnosisFinding): ServiceCheck => ({
  ...target,
  result: "failed",
  message: finding.measured,
  finding,
})

/** Builds the result `unknown` for a diagnostic check that cannot run from inside the cluster. */
export const buildUntestableCheck = (
  target: CheckSubject,
  /** A sentence to append to the one-line result of `troupe diagnose`, such as "SCTP port 80 cannot be tested." */
  caveat: string,
  whyUntestable: string,
): ServiceCheck => ({
  ...buildUnknownCheck(target, whyUntestable),
  untestable: caveat,
})

/** Builds a check with the result `unknown`, for a probe that `probingNode` did not complete. */
export function buildUnprobedCheck(
  input: DiagnosisInput,
  probingNode: string,
  probeName: ProbeName,
  target: CheckSubject,
): ServiceCheck {
  const answer = getProbeResult(input, probingNode, probeName)
  return buildUnknownCheck(
    target,
    "observation" in answer
      ? `the ${probeName} probe on ${probingNode} returned an incomplete result`
      : `the ${probeName} probe on ${probingNode} did not complete (${answer.error.message})`,
  )
}
