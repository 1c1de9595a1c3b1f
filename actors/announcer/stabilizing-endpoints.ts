import type { EndpointFacts } from "../../config/facts.ts"
import { isEndpointReady, listEndpointNodes, listServingEndpoints } from "../../decisions/announcement/endpoints.ts"

/**
 * The time for which elections ignore the first endpoint on a node, if other nodes can serve the Service. kube-proxy
 * learns of an endpoint at the same time as the speakers, and needs up to a second to install its rules, or more on a
 * busy node. With `externalTrafficPolicy: Local`, the node drops requests until then. All speakers apply the same
 * delay, so they agree on the leader.
 */
const delayMs = 3_000
/**
 * Replaces `delayMs` if all of the Service's older endpoints are terminating. Those may stop serving soon, so layer 2 elections
 * ignore the first endpoint on a node for only this long.
 */
const shortDelayMs = 1_000

/** The hold-down state of a Service that has endpoints which are too new to count in layer 2 elections. */
export interface NewServiceEndpointHoldDownState {
  readonly all: EndpointFacts
  /**
   * When each node got its first endpoint for the Service, on the monotonic clock. Layer 2 elections ignore new endpoints for a
   * hold-down time, and only the nodes that are still within that time are listed.
   */
  readonly sinceMs: ReadonlyMap<string, number>
  /** The monotonic time at which the oldest of the held-back endpoints starts to count in layer 2 elections. */
  readonly dueMs: number
}

/**
 * Keeps a Service's new endpoints out of layer 2 elections for a hold-down time. Returns the endpoints that elections may use
 * (`counted`) and, if any endpoint is still held down, the hold-down state (`stabilizing`).
 */
export function holdDownNewEndpoints(
  allEndpoints: EndpointFacts,
  before: {
    readonly counted: EndpointFacts | undefined
    readonly stabilizing: NewServiceEndpointHoldDownState | undefined
  },
  nowMs: number,
): { readonly counted: EndpointFacts; readonly stabilizing?: NewServiceEndpointHoldDownState } {
  const known = listEndpointNodes(listServingEndpoints(before.counted))
  const established = listServingEndpoints(allEndpoints).filter(({ nodeName = "" }) => known.has(nodeName))
  if (established.length === 0) return { counted: allEndpoints }
  const waitMs = established.some(isEndpointReady) ? delayMs : shortDelayMs
  const sinceMs = new Map(
    [...listEndpointNodes(listServingEndpoints(allEndpoints)).difference(known)]
      .map((node) => [node, before.stabilizing?.sinceMs.get(node) ?? nowMs] as const)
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
