import type { KubeClient } from "./kube.ts"
import type { Host } from "./layout.ts"
import { buildEndpointSlice } from "./objects.ts"
import type { Service } from "../kubernetes/objects.ts"

/** Runs a minimal EndpointSlice controller: each Service with a selector gets an endpoint on every node. */
export function startEndpointController(kube: KubeClient, nodes: readonly Host[], signal: AbortSignal): void {
  /** The ports that each Service's slices have, as JSON. */
  const written = new Map<string, string>()
  kube.watch(
    "/api/v1/services",
    (type, service) => {
      const { namespace = "default", name } = service.metadata
      const key = `${namespace}/${name}`
      const ports = listPorts(service)
      const slices = getIpFamilies(service).map((family) => ({
        ...buildEndpointSlice({ namespace, name }, family, nodes),
        ports,
      }))
      if (type === "DELETED") {
        if (written.delete(key)) for (const slice of slices) void kube.remove(slice).catch(() => undefined)
      } else if (hasSelector(service) && written.get(key) !== JSON.stringify(ports)) {
        written.set(key, JSON.stringify(ports))
        void Promise.all(slices.map((slice) => kube.apply(slice))).catch(() => written.delete(key))
      }
    },
    signal,
  )
}

const getIpFamilies = ({ spec }: Service) => (spec?.ipFamilies ?? ["IPv4"]) as readonly ("IPv4" | "IPv6")[]

/** The lab's Pods name only the port `http`, so any other named targetPort has no endpoints. */
const listPorts = ({ spec }: Service) =>
  (spec?.ports ?? []).flatMap(({ name = "", protocol = "TCP", port, targetPort = port }) =>
    typeof targetPort === "number" || targetPort === "http" ? { name, protocol, port } : [],
  )

const hasSelector = ({ spec }: Service): boolean => Object.keys(spec?.selector ?? {}).length > 0
