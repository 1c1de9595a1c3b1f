import type { ServiceEndpoints } from "../../config/objects.ts"
import { isEndpointReady, listEndpointNodes, listServingEndpoints } from "../../decisions/announcement/endpoints.ts"

/**
 * How long a node must have an endpoint of a Service before it may take the Service's address from another node. With
 * `externalTrafficPolicy: Local`, the node drops requests until kube-proxy has installed its rules, which can take a
 * second or more. All speakers apply the same delay, so they elect the same node.
 */
const delayMs = 3_000
/**
 * How long a node with a new endpoint waits for kube-proxy's rules before it may announce the Service, if the Service's
 * older endpoints are all terminating. The wait is short because those endpoints may stop serving soon.
 */
const shortDelayMs = 1_000

/** Tracks a Service's new endpoints, which layer 2 elections ignore until a hold-down time has passed. */
export interface NewEndpointsAwaitingKubeProxySync {
  readonly all: ServiceEndpoints
  /**
   * The nodes whose endpoints are too new for kube-proxy to have installed its rules. Each value is the monotonic time
   * at which the node got its first endpoint of the Service.
   */
  readonly sinceMs: ReadonlyMap<string, number>
  /** The monotonic time at which the next node with a new endpoint becomes eligible to announce the Service. */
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
