import type { StepContext } from "./step-context.ts"

/** Adjusts the local health score (Lifeguard). A higher score lengthens this node's probe deadlines. */
export function adjustHealthScore(context: StepContext, delta: number): void {
  const maxScore = context.draft.settings.awarenessMaxMultiplier - 1
  context.draft.score = Math.min(maxScore, Math.max(0, context.draft.score + delta))
}
