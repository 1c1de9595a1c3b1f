import type { Diagnosis } from "./diagnosis.ts"

const maxAttempts = 3

/** Returns true if no further attempt is needed: the last one passed, or the last two failed in the same way. */
export function isDiagnosisConclusive(attempts: readonly Diagnosis[]): boolean {
  const [last, previous] = [attempts.at(-1), attempts.at(-2)]
  if (last?.state === "works" || last?.state === "unmanaged" || attempts.length >= maxAttempts) return true
  const formatOutcome = (attempt: Diagnosis | undefined) =>
    `${attempt?.state} ${attempt?.steps.map(({ result }) => result).join()}`
  return formatOutcome(last) === formatOutcome(previous)
}

/**
 * Combines two successive diagnoses of one Service. Normally returns the later one, with a warning if an earlier failure has
 * ended. Returns the earlier one if its failed check now has the result `unknown`. That result does not prove recovery, because
 * the host may only have rate-limited its ICMP errors.
 */
export function combineSuccessiveDiagnoses(earlier: Diagnosis, later: Diagnosis): Diagnosis {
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
    warnings: [...later.warnings, `an earlier attempt of this diagnosis found a failure: ${earlier.reason}`],
  }
}
