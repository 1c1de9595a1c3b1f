import { type ElectionOverrides, failureCauses, type LivenessCounts } from "../../cluster/liveness/state.ts"

/** The empty failover state: this node has neither taken over nor given up any address. */
export const noOverrides: ElectionOverrides = { taken: new Set(), yielded: new Set() }

/** Adds two sets of layer 2 failover counters, such as takeovers, address conflicts and heartbeat pings. */
export function sumLivenessCounts(a: LivenessCounts, { takeovers: added, ...b }: LivenessCounts): LivenessCounts {
  const sum = { ...a, takeovers: { ...a.takeovers } }
  for (const cause of failureCauses)
    if (added[cause] !== undefined) sum.takeovers[cause] = (a.takeovers[cause] ?? 0) + added[cause]
  for (const name of Object.keys(b) as (keyof typeof b)[]) sum[name] += b[name]
  return sum
}
