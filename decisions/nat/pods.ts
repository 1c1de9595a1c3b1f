// The Pods among which kube-proxy chooses.
import { memoize } from "../../common/collections.ts"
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
  /** By this, an EndpointSlice names it. */
  readonly key: string
}

export interface PodTarget extends Target {
  readonly pod: Pod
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

/** The endpoints of a slice share their list. */
const indexPorts = memoize(
  (ports: NonNullable<EndpointSliceEntry["ports"]>) =>
    new Map(ports.map(({ name, protocol, port }) => [`${protocol} ${name}`, port])),
)

/** Lists the Service's ports that one of the Pods has. */
export function listPorts({ service }: Served, pods: readonly Pod[]): readonly ServicePort[] {
  const lists = new Set(pods.flatMap(({ endpoint: { ports } }) => (ports === undefined ? [] : [ports])))
  const keys = new Set(lists.values().flatMap((ports) => indexPorts(ports).keys()))
  return service.ports.flatMap(({ protocol, port }, index) => {
    const key = `${protocol} ${service.portNames?.[index] ?? ""}`
    return Object.hasOwn(portProtocols, protocol) && keys.has(key)
      ? { protocol: protocol as PortProtocol, port, key }
      : []
  })
}

/** Returns the port's ready Pods or, if there is none, those that terminate and still serve. */
export function listTargets({ key }: ServicePort, pods: readonly Pod[]): readonly PodTarget[] {
  const serving = pods.flatMap((pod) => {
    const port = pod.endpoint.ports && indexPorts(pod.endpoint.ports).get(key)
    return port ? { address: pod.address, port, pod } : []
  })
  const ready = serving.filter(({ pod }) => isEndpointReady(pod.endpoint))
  // A Pod can be in two slices for a moment.
  return [...new Map((ready.length > 0 ? ready : serving).map((one) => [one.address, one])).values()]
}
