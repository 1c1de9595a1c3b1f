import type { ServiceEndpoints } from "../../config/objects.ts"
import { isEndpointReady, listEndpointNodes, listServingEndpoints } from "../../decisions/announcement/endpoints.ts"

/**
 * How long layer 2 elections ignore a node that has just got its first endpoint of a Service, if other nodes can serve the
 * Service. kube-proxy learns of an endpoint at the same time as the speakers, and needs up to a second to install its rules, or
 * more on a busy node. With `externalTrafficPolicy: Local`, the node drops requests until then. All speakers apply the same
 * delay, so they agree on the leader.
 */
const delayMs = 3_000
/**
 * Layer 2 elections ignore a node's first endpoint for a while, so that kube-proxy can sync. This delay replaces `delayMs` if the
 * endpoints that elections already use are all terminating, because they may stop serving soon.
 */
const shortDelayMs = 1_000

/** Tracks a Service's new endpoints, which layer 2 elections ignore until a hold-down time has passed. */
export interface NewEndpointsAwaitingKubeProxySync {
  readonly all: ServiceEndpoints
  /**
   * Maps each node to the monotonic time at which it got its first endpoint for the Service. Lists only the nodes that layer 2
   * elections still ignore while kube-proxy syncs.
   */
  readonly sinceMs: ReadonlyMap<string, number>
  /** The monotonic time at which the earliest of the nodes' waits for kube-proxy ends. */
  readonly dueMs: number
}

/**
 * Keeps a Service's new endpoints out of layer 2 elections for a hold-down time. Returns the endpoints that elections may use
 * (`counted`) and, if any endpoint is still held down, the hold-down state (`stabilizing`).
 */
export function delayNewEndpointsForKubeProxySync(
  allEndpoints: ServiceEndpoints,
  previousResult: {
    readonly counted: ServiceEndpoints | undefined
    readonly stabilizing: NewEndpointsAwaitingKubeProxySync | undefined
  },
  nowMs: number,
): { readonly counted: ServiceEndpoints; readonly stabilizing?: NewEndpointsAwaitingKubeProxySync } {
  const known = listEndpointNodes(listServingEndpoints(previousResult.counted))
  const established = listServingEndpoints(allEndpoints).filter(({ nodeName = "" }) => known.has(nodeName))
  if (established.length === 0) return { counted: allEndpoints }
  const waitMs = established.some(isEndpointReady) ? delayMs : shortDelayMs
  const sinceMs = new Map(
    [...listEndpointNodes(listServingEndpoints(allEndpoints)).difference(known)]
      .map((node) => [node, previousResult.stabilizing?.sinceMs.get(node) ?? nowMs] as const)
      .filter(([, atMs]) => nowMs < atMs + waitMs),
  )
  if (sinceMs.size === 0) return { counted: allEndpoints }
  return {
    counted: {
      ...allEndpoints,
      endpoints: allEndpoints.endpoints.filter(({ nodeName = "" }) => !sinceMs.has(nodeName)),
    },
    stabilizing: { all: allEndpoints, sinceMs, dueMs: Math.min(...sinceMs.values()) + waitMs },
  }
}
