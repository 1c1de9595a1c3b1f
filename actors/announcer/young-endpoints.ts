import type { Endpoint, EndpointFacts, ServiceFacts } from "../../config/facts.ts"
import { canServe, isLocal } from "../../decisions/announcement/endpoints.ts"

/**
 * kube-proxy hears of an endpoint when this speaker does, and needs a moment to make its rules: a second by its settings, more on a
 * busy node. With `externalTrafficPolicy: Local` this node loses requests until then. So the first endpoint of such a Service on
 * this node counts a little later, if other nodes can serve meanwhile.
 */
export const rulesMs = 3_000

/** The endpoints that count now. If this is not `told` itself, the first endpoints on this node count after `rulesMs`. */
export function countedNow(
  service: ServiceFacts | undefined,
  before: EndpointFacts | undefined,
  told: EndpointFacts,
  nodeName: string,
): EndpointFacts {
  const servesHere = (endpoint: Endpoint): boolean => endpoint.nodeName === nodeName && canServe(endpoint)
  const isFirst = told.endpoints.some(servesHere) && before?.endpoints.some(servesHere) !== true
  if (service === undefined || !isLocal(service) || !isFirst) return told
  const elsewhere = told.endpoints.filter((endpoint) => !servesHere(endpoint))
  return elsewhere.some(canServe) ? { ...told, endpoints: elsewhere } : told
}
