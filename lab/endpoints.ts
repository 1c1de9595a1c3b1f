import type { KubeClient, LabObject } from "./kube.ts"
import type { Host } from "./layout.ts"
import { buildEndpointSlice } from "./objects.ts"

/** Runs a minimal EndpointSlice controller: each Service with a selector gets an endpoint on every node. */
export function startEndpointController(kube: KubeClient, nodes: readonly Host[], signal: AbortSignal): void {
  const written = new Set<string>()
  kube.watch(
    "/api/v1/services",
    (type, service) => {
      const { namespace = "default", name } = service.metadata
      const key = `${namespace}/${name}`
      const slices = getIpFamilies(service).map((family) => buildEndpointSlice({ namespace, name }, family, nodes))
      if (type === "DELETED") {
        if (written.delete(key)) for (const slice of slices) void kube.remove(slice).catch(() => undefined)
      } else if (hasSelector(service) && !written.has(key)) {
        written.add(key)
        void Promise.all(slices.map((slice) => kube.apply(slice))).catch(() => written.delete(key))
      }
    },
    signal,
  )
}

const getIpFamilies = (service: LabObject): readonly ("IPv4" | "IPv6")[] =>
  (service["spec"] as { ipFamilies?: ("IPv4" | "IPv6")[] }).ipFamilies ?? ["IPv4"]

function hasSelector(service: LabObject): boolean {
  const { selector } = service["spec"] as { selector?: Record<string, string> }
  return selector !== undefined && Object.keys(selector).length > 0
}
