import type { Endpoint, EndpointFacts, ServiceFacts } from "../../config/facts.ts"

/**
 * Ready is asked before serving, so that `publishNotReadyAddresses` (ready forced to true) works. A terminating pod that
 * still passes its probe (not ready, but serving) counts.
 */
export const canServe = (endpoint: Endpoint): boolean => endpoint.ready !== false || endpoint.serving === true

export const servable = (endpoints: EndpointFacts | undefined): readonly Endpoint[] =>
  endpoints?.endpoints.filter(canServe) ?? []

/** Each endpoint is judged for itself: an unhealthy one does not hide a healthy one with the same address. */
export const nodesOf = (endpoints: readonly Endpoint[]): ReadonlySet<string> =>
  new Set(endpoints.flatMap(({ nodeName }) => (nodeName === undefined ? [] : [nodeName])))

/** `internalTrafficPolicy` plays no part. */
export const isLocal = (service: ServiceFacts): boolean => service.externalTrafficPolicy === "Local"

/** Returns false for an endpoint that serves only while it terminates, and for one that does not serve. */
export const isReady = (endpoint: Endpoint): boolean => endpoint.ready !== false

/** Where the Services of one election that have `externalTrafficPolicy: Local` can be served. */
export interface LocalEndpoints {
  /** The number of those Services. */
  readonly services: number
  /** For how many of them a node has a serving endpoint, and a ready one. Nodes without any are absent. */
  readonly byNode: ReadonlyMap<string, { readonly serving: number; readonly ready: number }>
  /** True if all Services of the election have that policy, so that a node without an endpoint is no candidate. */
  readonly isRequired: boolean
}

/** Counts, per node, the Services with `externalTrafficPolicy: Local` that it can serve. */
export function countLocalEndpoints(
  group: readonly { readonly service: ServiceFacts; readonly endpoints: EndpointFacts | undefined }[],
): LocalEndpoints {
  const local = group.filter(({ service }) => isLocal(service))
  const byNode = new Map<string, { serving: number; ready: number }>()
  for (const { endpoints } of local) {
    const readyNodes = nodesOf(servable(endpoints).filter(isReady))
    for (const node of nodesOf(servable(endpoints))) {
      const { serving = 0, ready = 0 } = byNode.get(node) ?? {}
      byNode.set(node, { serving: serving + 1, ready: ready + Number(readyNodes.has(node)) })
    }
  }
  return { services: local.length, byNode, isRequired: local.length === group.length }
}
