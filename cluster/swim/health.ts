import type { StepContext } from "./step-context.ts"

/**
 * Adjusts this node's rating of its own health. A higher score is worse, and makes this node wait longer for other gossip members
 * to answer its pings. This follows the Lifeguard extension of hashicorp/memberlist.
 */
export function adjustHealthScore(context: StepContext, delta: number): void {
  const maxScore = context.draft.settings.awarenessMaxMultiplier - 1
  context.draft.score = Math.min(maxScore, Math.max(0, context.draft.score + delta))
}
