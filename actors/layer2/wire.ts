import type { Answering, LivenessCounts } from "../../cluster/liveness/state.ts"
import { causes } from "../../protocols/heartbeat/message.ts"

export const nothingDiffers: Answering = { taken: new Set(), yielded: new Set() }

/** Returns the sum of two sets of counts. */
export function plus(a: LivenessCounts, { takeovers: added, ...b }: LivenessCounts): LivenessCounts {
  const sum = { ...a, takeovers: { ...a.takeovers } }
  for (const cause of causes)
    if (added[cause] !== undefined) sum.takeovers[cause] = (a.takeovers[cause] ?? 0) + added[cause]
  for (const name of Object.keys(b) as (keyof typeof b)[]) sum[name] += b[name]
  return sum
}
