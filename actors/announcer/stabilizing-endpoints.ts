import type { ServiceEndpoints } from "../../config/objects.ts"
import { isEndpointReady, listEndpointNodes, listServingEndpoints } from "../../decisions/announcement/endpoints.ts"

/**
 * How long a node that gains its first endpoint waits before it may take over the Service's address, if other nodes can
 * serve the Service. kube-proxy can need a second or more to sync.
 */
const delayMs = 3_000

export interface StabilizingEndpoints {
  readonly all: ServiceEndpoints
  /**
   * The nodes that still wait for kube-proxy to sync, each with the monotonic time at which it got its first endpoint
   * of the Service.
   */
  readonly sinceMs: ReadonlyMap<string, number>
  /** The monotonic time at which the earliest wait for kube-proxy ends. One more node may then announce the Service. */
  readonly dueMs: number
}

/** Hides a Service's new endpoints until kube-proxy has had time to install its rules. Their nodes rank last until then. */
export function selectStableEndpoints(
  allEndpoints: ServiceEndpoints,
  previousResult: {
    readonly counted: ServiceEndpoints | undefined
    readonly stabilizing: StabilizingEndpoints | undefined
  },
  nowMs: number,
): {
  /** The Service's endpoints, except those on nodes that still wait for kube-proxy to sync. */
  readonly counted: ServiceEndpoints
  readonly stabilizing?: StabilizingEndpoints
} {
  const known = listEndpointNodes(listServingEndpoints(previousResult.counted))
  const established = listServingEndpoints(allEndpoints).filter(({ nodeName = "" }) => known.has(nodeName))
  // A terminating Pod may have closed its port already, as nginx does. Waiting would refuse connections, whereas a late
  // kube-proxy only drops a SYN, which the client repeats.
  if (established.length === 0 || !established.every(isEndpointReady)) return { counted: allEndpoints }
  // The delay is the same on every speaker, so all still elect the same node.
  const sinceMs = new Map(
    [...listEndpointNodes(listServingEndpoints(allEndpoints)).difference(known)]
      .map((node) => [node, previousResult.stabilizing?.sinceMs.get(node) ?? nowMs] as const)
      .filter(([, atMs]) => nowMs < atMs + delayMs),
  )
  if (sinceMs.size === 0) return { counted: allEndpoints }
  return {
    counted: {
      ...allEndpoints,
      endpoints: allEndpoints.endpoints.filter(({ nodeName = "" }) => !sinceMs.has(nodeName)),
      waitingNodes: [...sinceMs.keys()],
    },
    stabilizing: { all: allEndpoints, sinceMs, dueMs: Math.min(...sinceMs.values()) + delayMs },
  }
}
