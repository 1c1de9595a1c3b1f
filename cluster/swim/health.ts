import type { Turn } from "./turn.ts"

/**
 * If the probes of this node fail, or if others suspect it, this node itself may be slow. Then it gives the others more
 * time.
 */
export function changeScore(turn: Turn, delta: number): void {
  const most = turn.draft.settings.awarenessMaxMultiplier - 1
  turn.draft.score = Math.min(most, Math.max(0, turn.draft.score + delta))
}
