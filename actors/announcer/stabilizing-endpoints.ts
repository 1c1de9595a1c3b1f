import type { EndpointSliceEntry, ServiceEndpoints } from "../../config/objects.ts"
import {
  canServe,
  isEndpointReady,
  listEndpointNodes,
  listServingEndpoints,
} from "../../decisions/announcement/endpoints.ts"

/**
 * How long a node that gains its first endpoint waits before it may take over the Service's address, if other nodes can
 * serve the Service. kube-proxy can need a second or more to sync.
 */
const delayMs = 3_000
/**
 * The same wait if an older endpoint is terminating. A server that serves on closes its keep-alive connections in that second,
 * and the move would break them. But nginx closes its port at once, and refuses new connections meanwhile. Connection draining
 * keeps the old connections, so nothing waits while it works: a late kube-proxy only drops a SYN, which the client repeats.
 */
const shortDelayMs = 1_000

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

/**
 * Hides a Service's new endpoints until kube-proxy has had time to install its rules. Their nodes rank last until then. There is no
 * delay if no other Pod serves, if liveness is off, or in layer 2 if the other speakers are gone.
 */
export function selectStableEndpoints(
  allEndpoints: ServiceEndpoints,
  previousResult: {
    readonly counted: ServiceEndpoints | undefined
    readonly stabilizing: StabilizingEndpoints | undefined
  },
  nowMs: number,
  keepsConnections: boolean,
): {
  /** The Service's endpoints, except those on nodes that still wait for kube-proxy to sync. */
  readonly counted: ServiceEndpoints
  readonly stabilizing?: StabilizingEndpoints
} {
  const known = listEndpointNodes(listServingEndpoints(previousResult.counted))
  const established = listServingEndpoints(allEndpoints).filter(({ nodeName = "" }) => known.has(nodeName))
  if (established.length === 0) return { counted: allEndpoints }

  // With `externalTrafficPolicy: Local`, a node drops requests until kube-proxy has synced its new endpoint.
  const waitMs = established.every(isEndpointReady) ? delayMs : keepsConnections ? 0 : shortDelayMs
  // All speakers have the same delay, and so elect the same node.
  const sinceMs = new Map(
    [...listEndpointNodes(listServingEndpoints(allEndpoints)).difference(known)]
      .map((node) => [node, previousResult.stabilizing?.sinceMs.get(node) ?? nowMs] as const)
      .filter(([, atMs]) => nowMs < atMs + waitMs),
  )
  if (sinceMs.size === 0) return { counted: allEndpoints }

  // A node whose Pod starts to terminate keeps its rank until the wait ends, so that the address moves only once.
  const wasReady = listEndpointNodes(listServingEndpoints(previousResult.counted).filter(isEndpointReady))
  const keepRank = (endpoint: EndpointSliceEntry): EndpointSliceEntry =>
    canServe(endpoint) && wasReady.has(endpoint.nodeName ?? "") ? { ...endpoint, ready: true } : endpoint
  return {
    counted: {
      ...allEndpoints,
      endpoints: allEndpoints.endpoints.filter(({ nodeName = "" }) => !sinceMs.has(nodeName)).map(keepRank),
      waitingNodes: [...sinceMs.keys()],
    },
    stabilizing: { all: allEndpoints, sinceMs, dueMs: Math.min(...sinceMs.values()) + waitMs },
  }
}
