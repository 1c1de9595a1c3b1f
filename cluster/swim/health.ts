import type { SwimStepContext } from "./step-context.ts"

/**
 * Adjusts this node's health score, as in memberlist's Lifeguard extension. A higher score is worse, and lengthens probe
 * timeouts.
 */
export function adjustSwimHealthScore(context: SwimStepContext, delta: number): void {
  const maxScore = context.draft.settings.awarenessMaxMultiplier - 1
  context.draft.score = Math.min(maxScore, Math.max(0, context.draft.score + delta))
}
