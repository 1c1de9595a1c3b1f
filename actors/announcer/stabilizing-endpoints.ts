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
 * How long layer 2 elections ignore a new endpoint on a node that had none, if the Service's older endpoints are all terminating.
 * The delay is short, because terminating endpoints may stop serving soon.
 */
const shortDelayMs = 1_000

/** The endpoints of a Service, some of which are too new to be used in elections. */
export interface NewServiceEndpointHoldDownState {
  readonly all: EndpointFacts
  /**
   * When each node got its first endpoint for the Service, on the monotonic clock. Lists only nodes whose endpoints are still
   * too new to count in elections.
   */
  readonly sinceMs: ReadonlyMap<string, number>
  /** Layer 2 elections ignore new endpoints for a while. This is the monotonic time at which the first such delay ends. */
  readonly dueMs: number
}

/**
 * Holds back endpoints that are too new to be used in elections. Returns the usable endpoints as `counted`, and the state of
 * the delay as `stabilizing` if any endpoint is held back.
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
