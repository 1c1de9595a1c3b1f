import type { ServiceReachabilityDiagnosis } from "./diagnosis.ts"

const maxAttempts = 3

/** Returns true if the diagnosis need not be repeated, for example because it passed, or failed twice in the same way. */
export function isDiagnosisConclusive(attempts: readonly ServiceReachabilityDiagnosis[]): boolean {
  const [last, previous] = [attempts.at(-1), attempts.at(-2)]
  if (last?.state === "works" || last?.state === "unmanaged" || attempts.length >= maxAttempts) return true
  const formatOutcome = (attempt: ServiceReachabilityDiagnosis | undefined) =>
    `${attempt?.state} ${attempt?.steps.map(({ result }) => result).join()}`
  return formatOutcome(last) === formatOutcome(previous)
}

/**
 * Combines two successive diagnoses of one Service. Normally returns the later one, with a warning if an earlier failure has
 * ended. Returns the earlier one if its failed check now has the result `unknown`. That result does not prove recovery, because
 * a host that rejected the earlier probe with an ICMP error may now be rate-limiting such errors.
 */
export function combineSuccessiveDiagnoses(
  earlier: ServiceReachabilityDiagnosis,
  later: ServiceReachabilityDiagnosis,
): ServiceReachabilityDiagnosis {
  const failure = earlier.checks.find(({ result }) => result === "failed")
  if (failure === undefined) return later
  const repeated = later.checks.filter((check) =>
    (["step", "address", "protocol", "port", "node"] as const).every((field) => check[field] === failure[field]),
  )
  const isUnconfirmed =
    repeated.some(({ result }) => result === "unknown") && !repeated.some(({ result }) => result === "failed")
  if (isUnconfirmed || later.skippedReason !== undefined) return earlier
  if (later.state === "broken") return later
  return {
    ...later,
    warnings: [
      ...later.warnings,
      `the last run of the checks found no failure, but an earlier run did: ${earlier.reason}`,
    ],
  }
}
