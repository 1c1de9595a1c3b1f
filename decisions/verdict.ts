/**
 * A decision with its reasons. `Reason` has one case for each rule. Status, Events and `explain` print the same
 * reasons.
 */
export interface Verdict<Decision, Reason> {
  readonly decision: Decision
  readonly reasons: readonly Reason[]
}
