/** A decision together with the reasons for it. Status fields, Events and `troupe explain` all display these reasons. */
export interface Verdict<Decision, Reason> {
  readonly decision: Decision
  readonly reasons: readonly Reason[]
}
