import type { EndpointSliceEntry, ServiceEndpoints, ParsedService } from "../../config/objects.ts"

/**
 * Returns true if an endpoint is ready or serving. With `publishNotReadyAddresses`, an endpoint can be ready without being
 * serving. A terminating Pod that still passes its readiness probe is serving without being ready.
 */
export const canServe = (endpoint: EndpointSliceEntry): boolean => endpoint.ready !== false || endpoint.serving === true

export const listServingEndpoints = (endpoints: ServiceEndpoints | undefined): readonly EndpointSliceEntry[] =>
  endpoints?.endpoints.filter(canServe) ?? []

export const listEndpointNodes = (endpoints: readonly EndpointSliceEntry[]): ReadonlySet<string> =>
  new Set(endpoints.flatMap(({ nodeName }) => (nodeName === undefined ? [] : [nodeName])))

export const hasLocalTrafficPolicy = (service: ParsedService): boolean => service.externalTrafficPolicy === "Local"

/** Returns true if the endpoint's `ready` condition is true or unset. */
export const isEndpointReady = (endpoint: EndpointSliceEntry): boolean => endpoint.ready !== false

/** Per-node endpoint counts for the Services that share one address and have `externalTrafficPolicy: Local`. */
export interface LocalEndpoints {
  /** How many of the Services that share the IP address have `externalTrafficPolicy: Local`. */
  readonly services: number
  /** For each node with a serving endpoint: how many Services have a serving endpoint there, and how many have a ready one. */
  readonly byNode: ReadonlyMap<string, { readonly serving: number; readonly ready: number }>
  /** True if a node needs a local endpoint to be elected, because all Services on the address have the traffic policy `Local`. */
  readonly isRequired: boolean
  /** True if `hasOnlyTcp` holds for all Services on the address. */
  readonly isTcp: boolean
}

/** Connection draining follows only TCP. */
export const hasOnlyTcp = ({ ports }: ParsedService): boolean => ports.every(({ protocol }) => protocol === "TCP")

/** Counts, per node, the Services with `externalTrafficPolicy: Local` that it can serve. */
export function countLocalEndpoints(
  group: readonly { readonly service: ParsedService; readonly endpoints: ServiceEndpoints | undefined }[],
): LocalEndpoints {
  const local = group.filter(({ service }) => hasLocalTrafficPolicy(service))
  const byNode = new Map<string, { serving: number; ready: number }>()
  for (const { endpoints } of local) {
    const readyNodes = listEndpointNodes(listServingEndpoints(endpoints).filter(isEndpointReady))
    // They stay candidates, in case the speakers of all other nodes are gone.
    for (const node of endpoints?.waitingNodes ?? []) if (!byNode.has(node)) byNode.set(node, { serving: 0, ready: 0 })
    for (const node of listEndpointNodes(listServingEndpoints(endpoints))) {
      const { serving = 0, ready = 0 } = byNode.get(node) ?? {}
      byNode.set(node, { serving: serving + 1, ready: ready + Number(readyNodes.has(node)) })
    }
  }
  const isTcp = group.every(({ service }) => hasOnlyTcp(service))
  return { services: local.length, byNode, isRequired: local.length === group.length, isTcp }
}

export const listTcpPorts = ({ ports = [] }: EndpointSliceEntry): readonly number[] =>
  ports.flatMap(({ protocol, port }) => (protocol === "TCP" ? port : []))
