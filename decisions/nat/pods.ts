// The Pods among which kube-proxy chooses.
import { type PortProtocol, portProtocols, type Target } from "../../common/nat-tables.ts"
import type { EndpointSliceEntry } from "../../config/objects.ts"
import { getIpFamily, type Ip, parseIp } from "../../protocols/ip.ts"
import { hasLocalTrafficPolicy, isEndpointReady, listServingEndpoints } from "../announcement/endpoints.ts"
import type { ServedAddress } from "./address.ts"

export interface Pod {
  readonly address: Ip
  readonly node: string
  /** The Pods that answer or fail together: those of one node and family, either in the host's network or behind it. */
  readonly group: string
  readonly endpoint: EndpointSliceEntry
}

export interface ServicePort {
  readonly protocol: PortProtocol
  readonly port: number
  readonly targets: readonly (Target & { readonly pod: Pod })[]
}

type Served = ServedAddress["services"][number]

/** Lists a Service's serving Pods by address. With the policy `Local`, no client is sent to another node, so there are none. */
export function listPods(ip: Ip, { service, endpoints }: Served, nodeIps: ReadonlySet<string>): readonly Pod[] {
  if (hasLocalTrafficPolicy(service)) return []
  const family = getIpFamily(ip)
  return listServingEndpoints(endpoints).flatMap((endpoint) => {
    const [address, node] = [parseIp(endpoint.addresses[0] ?? ""), endpoint.nodeName ?? ""]
    if (address === undefined || getIpFamily(address) !== family) return []
    return { address, node, group: `${node} ${family} ${nodeIps.has(address) ? "host" : "pods"}`, endpoint }
  })
}

/** Gives each port its ready Pods or, if there is none, those that terminate and still serve. */
export function listPorts({ service }: Served, pods: readonly Pod[]): readonly ServicePort[] {
  // A Pod can be in two slices for a moment.
  const byName = new Map<string, Map<string, ServicePort["targets"][number]>>()
  for (const pod of pods)
    for (const { name, protocol, port } of pod.endpoint.ports ?? [])
      byName
        .getOrInsertComputed(`${protocol} ${name}`, () => new Map())
        .set(pod.address, { address: pod.address, port, pod })

  return service.ports.flatMap(({ protocol, port }, index) => {
    if (!Object.hasOwn(portProtocols, protocol)) return []
    const serving = [...(byName.get(`${protocol} ${service.portNames?.[index] ?? ""}`)?.values() ?? [])]
    const ready = serving.filter(({ pod }) => isEndpointReady(pod.endpoint))
    return { protocol: protocol as PortProtocol, port, targets: ready.length > 0 ? ready : serving }
  })
}
