import type { Violation } from "../../support/simulated/invariants.ts"

/** A seed that violates an invariant, after shrinking. */
export interface Failure {
  readonly seed: number
  readonly violation: Violation
  readonly faults: number
  /** The command that reproduces it. */
  readonly command: string
}

/** The invariants must hold for this many faults. With more, about 0.5 % of the seeds violate one. */
const strictFaults = 2
const toleratedPercent = 1.5

/** Returns why a run of this many seeds is red. It is green if there is no reason. */
export function judgeNight(failures: readonly Failure[], seeds: number): readonly string[] {
  if (seeds === 0) return ["No seed ran."]
  const reasons = failures.flatMap(({ seed, violation, faults }) => {
    if (violation.invariant === "crashed") return `An actor throws in seed ${seed}.`
    return faults <= strictFaults ? `Seed ${seed} fails with at most ${strictFaults} faults.` : []
  })
  if (100 * failures.length > toleratedPercent * seeds)
    reasons.push(`More than ${toleratedPercent} % of the seeds fail.`)
  return reasons
}

/** Formats the verdict and all failures as Markdown, also those that leave the night green. */
export function formatSummary(failures: readonly Failure[], seeds: number): string {
  const reasons = judgeNight(failures, seeds)
  const paragraphs = [
    `The night is ${reasons.length === 0 ? "green" : "red"}: ${failures.length} of ${seeds} seeds failed.`,
    ...reasons,
    ...failures.flatMap(({ seed, faults, violation, command }) => [
      `Seed ${seed} (faults: ${faults}): ${violation.text}`,
      `    ${command}`,
    ]),
  ]
  return `${paragraphs.join("\n\n")}\n`
}
