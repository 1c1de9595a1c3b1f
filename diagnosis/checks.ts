import type { DiagnosisFinding, ServiceDiagnosticCheck, DiagnosticCheckTarget } from "./diagnosis.ts"
import type { ServiceDiagnosisInput } from "./input.ts"
import type { ResultTypeOfEachDiagnosticProbe, DiagnosticProbeResult, DiagnosticProbeName } from "./observations.ts"

/** Returns the result of one diagnostic probe on a node, or an error that says why the result is missing. */
function getProbeResult<Name extends DiagnosticProbeName>(
  { network }: ServiceDiagnosisInput,
  node: string,
  probeName: Name,
): DiagnosticProbeResult<ResultTypeOfEachDiagnosticProbe[Name]> {
  const toFailure = (message: string) => ({ error: { reason: "failed", message } }) as const
  if (network.kind === "skipped") return toFailure(network.reason)
  const observed = network.observations.find(
    (result) => result.node === node && result.answers[probeName] !== undefined,
  )
  return observed?.answers[probeName] ?? toFailure("no probe result was received from the speaker")
}

/** Returns the data that a diagnostic probe collected on a node, or undefined if the probe could not run. */
export function getDataCollectedByDiagnosticProbe<Name extends DiagnosticProbeName>(
  input: ServiceDiagnosisInput,
  node: string,
  probeName: Name,
): ResultTypeOfEachDiagnosticProbe[Name] | undefined {
  const answer = getProbeResult(input, node, probeName)
  return "observation" in answer ? answer.observation : undefined
}

/** Returns true if the node's speaker reported that the diagnostic test `probeName` does not apply to the Service. */
export function isDiagnosticProbeInapplicable(
  input: ServiceDiagnosisInput,
  node: string,
  probeName: DiagnosticProbeName,
): boolean {
  const answer = getProbeResult(input, node, probeName)
  return !("observation" in answer) && answer.error.reason === "not-applicable"
}

/** Builds a check that passed. `message` states the observation. */
export const buildPassedCheck = (target: DiagnosticCheckTarget, message: string): ServiceDiagnosticCheck => ({
  ...target,
  result: "passed",
  message,
})

/** Builds the result of a diagnostic check that could not be completed. `message` states why. */
export const buildInconclusiveCheck = (target: DiagnosticCheckTarget, message: string): ServiceDiagnosticCheck => ({
  ...target,
  result: "unknown",
  message,
})

/** Builds a check that failed, with the finding that explains it. */
export const buildFailedCheck = (target: DiagnosticCheckTarget, finding: DiagnosisFinding): ServiceDiagnosticCheck => ({
  ...target,
  result: "failed",
  message: finding.measured,
  finding,
})

/** Builds the result `unknown` for a diagnostic check that cannot run from inside the cluster. */
export const buildResultForUntestableTarget = (
  target: DiagnosticCheckTarget,
  /** A sentence to append to the one-line result of `troupe diagnose`, such as "SCTP port 80 cannot be tested." */
  caveatForDiagnosisSummary: string,
  whyUntestable: string,
): ServiceDiagnosticCheck => ({
  ...buildInconclusiveCheck(target, whyUntestable),
  untestable: caveatForDiagnosisSummary,
})

/** Builds a check with the result `unknown`, for a probe that `probingNode` did not complete. */
export function buildInconclusiveCheckForUnfinishedProbe(
  input: ServiceDiagnosisInput,
  probingNode: string,
  probeName: DiagnosticProbeName,
  target: DiagnosticCheckTarget,
): ServiceDiagnosticCheck {
  const answer = getProbeResult(input, probingNode, probeName)
  return buildInconclusiveCheck(
    target,
    "observation" in answer
      ? `the ${probeName} probe on ${probingNode} returned an incomplete result`
      : `the ${probeName} probe on ${probingNode} did not complete (${answer.error.message})`,
  )
}
