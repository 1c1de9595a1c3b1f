import type { ServiceEndpoints, ServiceKey } from "../../../config/objects.ts"
import { listServingEndpoints } from "../../../decisions/announcement/endpoints.ts"
import type { ParsedCluster } from "../manifests/parse-objects.ts"

/**
 * Returns the endpoints by which a plan judges a Service before and after. A Service without a ready Pod counts as having one on
 * every node, because a change that would keep it dark later must not pass for none.
 */
export function chooseEndpoints(key: ServiceKey, before: ParsedCluster, after: ParsedCluster) {
  const [was, is] = [before.endpoints.get(key), after.endpoints.get(key)]
  const isIdle = [was, is].every((one) => one === undefined || listServingEndpoints(one).length === 0)
  // Nothing gives Pods to a new Service without a selector. Saved objects may lack the endpoints of an existing one.
  const hasSelector = Object.keys(after.services.get(key)?.selector ?? {}).length > 0
  const isAssumed = isIdle && (hasSelector || before.services.get(key)?.type === "LoadBalancer")
  return isAssumed ? { isAssumed, was: assume(key, before), is: assume(key, after) } : { isAssumed, was, is }
}

function assume(key: ServiceKey, { nodes }: ParsedCluster): ServiceEndpoints {
  const endpoints = [...nodes.keys()].map((nodeName) => ({ nodeName, addresses: ["192.0.2.1"], ready: true }))
  return { key, endpoints }
}
