import { exitCode } from "../common/exit-code.ts"

/** The result of one check. `unknown` means that the check applies but could not be completed. */
export type CheckResult = "passed" | "failed" | "unknown" | "not-applicable"

/** The result of one diagnostic check, such as that of a Service port on a node or of a BGP session. */
export interface CheckOutcome {
  readonly result: CheckResult
  /** What was observed, or why nothing could be. One statement, without a final period. */
  readonly message: string
  /**
   * Names what cannot be tested from inside the cluster, such as "UDP port 53". It is set only if `result` is `unknown`. Such a
   * check is mentioned in the summary, but does not prevent the overall state `works`.
   */
  readonly untestable?: string
}

/** The overall result of a set of diagnostic checks, with their deduplicated messages. */
export interface CheckSummary {
  readonly state: "works" | "broken" | "unknown"
  /** The command's exit code: 0 for `works`, 2 for `broken`, and 1 for `unknown`. */
  readonly exitCode: number
  /** Messages of the failed checks. */
  readonly failed: readonly string[]
  /** Messages of the checks that could have been completed, and were not. */
  readonly unknown: readonly string[]
  /** What cannot be tested from inside the cluster. */
  readonly untestable: readonly string[]
}

const exitCodes = { works: exitCode.ok, broken: exitCode.failed, unknown: exitCode.unknown }

/**
 * Computes the verdict for `diagnose`, `status`, `top` and the web page. One failed check gives `broken`. The state `works`
 * requires that every applicable check passed, and that there is at least one.
 */
export function summarizeChecks(checks: readonly CheckOutcome[]): CheckSummary {
  const listMessages = (outcomes: readonly CheckOutcome[]) => [...new Set(outcomes.map(({ message }) => message))]
  const open = checks.filter(({ result }) => result === "unknown")
  const failed = listMessages(checks.filter(({ result }) => result === "failed"))
  const unknown = listMessages(open.filter(({ untestable }) => untestable === undefined))
  const untestable = [...new Set(open.flatMap((check) => check.untestable ?? []))]
  const hasPassed = checks.some(({ result }) => result === "passed")
  const state = failed.length > 0 ? "broken" : unknown.length > 0 || !hasPassed ? "unknown" : "works"
  return { state, exitCode: exitCodes[state], failed, unknown, untestable }
}
