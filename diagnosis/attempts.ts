import type { Diagnosis } from "./diagnosis.ts"
import { deduplicate, formatList } from "./text.ts"

const maxAttempts = 3

/** Returns true if the diagnosis need not be repeated, for example because it passed, or failed twice in the same way. */
export function isDiagnosisConclusive(attempts: readonly Diagnosis[]): boolean {
  const last = attempts.at(-1)
  if (last?.state === "unmanaged" || attempts.length >= maxAttempts) return true

  // One pass is enough, unless a node has served only some connections. All connections of this attempt may then have
  // missed the broken path by chance.
  if (last?.state === "works") return !attempts.some(({ unsteady }) => unsteady)

  // Any other verdict counts once two attempts in a row agree on the result of each step.
  const formatOutcome = (attempt: Diagnosis | undefined) =>
    `${attempt?.state} ${attempt?.steps.map(({ result }) => result).join()}`
  return formatOutcome(last) === formatOutcome(attempts.at(-2))
}

/**
 * Merges two consecutive attempts to diagnose a Service.
 * If the second shows that a failure is gone, the failure becomes a warning.
 */
export function combineAttempts(earlier: Diagnosis, later: Diagnosis): Diagnosis {
  const failure = earlier.checks.find(({ result }) => result === "failed")
  // Without an earlier failure, the later attempt counts. The exception is a second pass: `earlier` may be a merged result,
  // whose warning about a failure before it would get lost.
  if (failure === undefined) return earlier.state === "works" && later.state === "works" ? earlier : later

  // The failure stands unless the later attempt has really repeated its check. That check may have got no answer, for example
  // because the probed host limits its ICMP errors, or the whole attempt may have been skipped.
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
      `the last diagnosis attempt found no failure, but an earlier attempt did: ${earlier.reason}`,
    ],
  }
}

const stateRanks: readonly Diagnosis["state"][] = ["unmanaged", "broken", "unknown", "works"]

/** Merges the diagnoses of a Service's main addresses and of each of its `additional` ones. The worst gives the verdict. */
export function combineParts(parts: readonly Diagnosis[], additional: readonly string[]): Diagnosis {
  const worst = parts.reduce((a, b) => (stateRanks.indexOf(b.state) < stateRanks.indexOf(a.state) ? b : a))
  if (parts.length === 1 || worst.state === "unmanaged") return worst
  const failures = parts.filter((part) => part.state === "broken" && part.line !== worst.line)
  return {
    ...worst,
    line: worst.state === "works" ? `${worst.line}; it also works at ${formatList(additional, 8)}` : worst.line,
    checks: parts.flatMap(({ checks }) => checks),
    warnings: deduplicate([...failures.map(({ line }) => line), ...parts.flatMap(({ warnings }) => warnings)]),
  }
}
