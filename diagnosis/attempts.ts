import type { Diagnosis } from "./diagnosis.ts"

const maxAttempts = 3

/** Returns true if the diagnosis need not be repeated, for example because it passed, or failed twice in the same way. */
export function isDiagnosisConclusive(attempts: readonly Diagnosis[]): boolean {
  const [last, previous] = [attempts.at(-1), attempts.at(-2)]
  if (last?.state === "unmanaged" || attempts.length >= maxAttempts) return true
  // All connections of one attempt can miss a broken path by chance.
  if (last?.state === "works") return !attempts.some(({ unsteady }) => unsteady)
  const formatOutcome = (attempt: Diagnosis | undefined) =>
    `${attempt?.state} ${attempt?.steps.map(({ result }) => result).join()}`
  return formatOutcome(last) === formatOutcome(previous)
}

/**
 * Merges two consecutive attempts to diagnose a Service.
 * If the second shows that a failure is gone, the failure becomes a warning.
 */
export function combineAttempts(earlier: Diagnosis, later: Diagnosis): Diagnosis {
  const failure = earlier.checks.find(({ result }) => result === "failed")
  // A pass is only repeated after a failure, and it carries the warning about that.
  if (failure === undefined) return earlier.state === "works" && later.state === "works" ? earlier : later

  const repeated = later.checks.filter((check) =>
    (["step", "address", "protocol", "port", "node"] as const).every((field) => check[field] === failure[field]),
  )
  // Detect a check that failed in the first diagnosis attempt and was inconclusive in the retry.
  // Such a check still counts as failed: the probed host may have rate-limited its ICMP errors during the retry.
  const isUnconfirmed =
    repeated.some(({ result }) => result === "unknown") && !repeated.some(({ result }) => result === "failed")
  if (isUnconfirmed || later.skippedReason !== undefined) return earlier

  if (later.state === "broken") return later
  return {
    ...later,
    warnings: [
      ...later.warnings,
      `the last diagnosis attempt found no failure, but an earlier attempt did: ${earlier.reason}`,
    ],
  }
}
