import { exitCode } from "../common/exit-code.ts"

/** The result of one check. `unknown` means that the check applies but could not be completed. */
export type CheckResult = "passed" | "failed" | "unknown" | "not-applicable"

/** The result of one diagnostic check, for example whether a BGP session is established. */
export interface CheckOutcome {
  readonly result: CheckResult
  /** The check's observation, or the reason why it could not run, as one statement without a final period. */
  readonly message: string
  /**
   * A sentence that names the limit of the check, such as "SCTP port 80 cannot be tested."
   * Set only if `result` is `unknown`. Such a check does not affect the overall result of the diagnosis.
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
  /** The messages of the inconclusive diagnostic checks. Omits checks that cannot run from inside the cluster. */
  readonly unknown: readonly string[]
  /** One sentence for each thing that cannot be tested from inside the cluster. */
  readonly untestable: readonly string[]
}

const exitCodes = { works: exitCode.ok, broken: exitCode.failed, unknown: exitCode.unknown }

/** Combines the results of diagnostic checks into one overall state: `works`, `broken` or `unknown`. */
export function summarizeChecks(checks: readonly CheckOutcome[]): CheckSummary {
  const listMessages = (outcomes: readonly CheckOutcome[]) => [...new Set(outcomes.map(({ message }) => message))]
  const open = checks.filter(({ result }) => result === "unknown")
  const failed = listMessages(checks.filter(({ result }) => result === "failed"))
  // A check that cannot run from inside the cluster does not affect the overall state.
  const unknown = listMessages(open.filter(({ untestable }) => untestable === undefined))
  const untestable = [...new Set(open.flatMap((check) => check.untestable ?? []))]
  const hasPassed = checks.some(({ result }) => result === "passed")
  const state = failed.length > 0 ? "broken" : unknown.length > 0 || !hasPassed ? "unknown" : "works"
  return { state, exitCode: exitCodes[state], failed, unknown, untestable }
}
