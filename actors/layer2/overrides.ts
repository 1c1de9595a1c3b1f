import type { Layer2ElectionOverrides, HeartbeatAndTakeoverCounters } from "../../cluster/liveness/state.ts"
import { nodeFailureCauses } from "../../protocols/heartbeat/message.ts"

/** No exceptions to the election result: this node has neither taken over nor given up any address. */
export const noLayer2ElectionOverrides: Layer2ElectionOverrides = { taken: new Set(), yielded: new Set() }

/** Adds two sets of layer 2 failover counters, such as takeovers, address conflicts and heartbeat pings. */
export function sumHeartbeatAndTakeoverCounters(
  a: HeartbeatAndTakeoverCounters,
  { takeovers: added, ...b }: HeartbeatAndTakeoverCounters,
): HeartbeatAndTakeoverCounters {
  const sum = { ...a, takeovers: { ...a.takeovers } }
  for (const cause of nodeFailureCauses)
    if (added[cause] !== undefined) sum.takeovers[cause] = (a.takeovers[cause] ?? 0) + added[cause]
  for (const name of Object.keys(b) as (keyof typeof b)[]) sum[name] += b[name]
  return sum
}
