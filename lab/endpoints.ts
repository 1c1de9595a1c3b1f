import type { KubeClient } from "./kube.ts"
import type { Host } from "./layout.ts"
import { buildEndpointSlice } from "./objects.ts"
import type { Service } from "../kubernetes/objects.ts"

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

const getIpFamilies = ({ spec }: Service) => (spec?.ipFamilies ?? ["IPv4"]) as readonly ("IPv4" | "IPv6")[]

const hasSelector = ({ spec }: Service): boolean => Object.keys(spec?.selector ?? {}).length > 0
