import type { LabObject } from "./kube.ts"
import type { TestLab } from "./lab.ts"
import { type RouterRoute, readRouterRoutes } from "./router.ts"
import type { Service } from "../kubernetes/objects.ts"
import { parseIp } from "../protocols/ip.ts"
import { parsePrefix, prefixContains } from "../protocols/prefix.ts"

/** The observed state of a lab: the result of an HTTP request to each Service address, and the routes of the lab's router. */
export interface LabState {
  readonly services: readonly ServiceReachability[]
  readonly routes: readonly RouterRoute[]
}

interface ServiceReachability {
  readonly name: string
  /** The Service address that was tested, or undefined if the Service has none. Each address is tested separately. */
  readonly ip: string | undefined
  /** The node that the test client's ARP or NDP cache maps the Service address to. Set only for layer 2 addresses. */
  readonly arp: string | undefined
  /** The body of the HTTP response from the Service address, or the error message if the request failed. */
  readonly answer: string | undefined
  readonly ok: boolean
}

/** Sends an HTTP request from the lab's client to every Service address, and reads the BGP routes of the lab's router. */
export async function readLabState(lab: TestLab): Promise<LabState> {
  const [services, routes] = await Promise.all([
    lab.kube.list("/api/v1/services"),
    lab.hasRouter ? readRouterRoutes(lab.layout) : [],
  ])
  const balanced = services.filter(({ spec }: Service) => spec?.type === "LoadBalancer")
  return {
    services: await Promise.all(
      balanced.flatMap((service) => {
        const ips = getServiceIps(service)
        return (ips.length === 0 ? [undefined] : ips).map((ip) => observeService(lab, service, ip))
      }),
    ),
    routes,
  }
}

async function observeService(lab: TestLab, service: LabObject, ip: string | undefined): Promise<ServiceReachability> {
  const { name, namespace } = service.metadata
  const fetched = ip === undefined ? undefined : isAccepted(lab, ip) ? await lab.network.client.request(ip, 1) : untried
  const mac = isOnLabSegment(ip) ? await lab.network.client.getLearnedMac(ip) : undefined
  return {
    name: namespace === "default" ? name : `${namespace}/${name}`,
    ip,
    arp: mac === undefined ? undefined : (lab.macs.get(mac) ?? mac),
    answer: fetched?.text,
    ok: fetched?.ok ?? false,
  }
}

const untried = { ok: false, text: "not tried: outside the lab's ranges" }

/** The lab's nodes accept only these ranges. Requests for another address would only disturb an experiment with it. */
function isAccepted({ layout: { subnets }, network }: TestLab, text: string): boolean {
  const ranges = [subnets.layer2, subnets.layer2v6, subnets.bgp, subnets.bgp6].flatMap((one) => parsePrefix(one) ?? [])
  const ip = parseIp(text)
  return network.kind === "simulated" || ranges.some((range) => ip !== undefined && prefixContains(range, ip))
}

/** Returns true if `ip` is in the IPv4 or IPv6 node subnet of the local test cluster. */
export const isOnLabSegment = (ip: string | undefined): ip is string =>
  ip?.startsWith("192.0.2.") === true || ip?.startsWith("2001:db8:1::") === true

/** Returns the ingress addresses in a Service's status. */
export function getServiceIps({ status }: Service): string[] {
  return (status?.loadBalancer?.ingress ?? []).flatMap(({ ip }) => ip ?? [])
}
