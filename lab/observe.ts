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

/** Each request starts two programs from the process that also serves the API and the page. */
export const maxRequests = 8

type ObservedLab = Pick<TestLab, "kube" | "hasRouter" | "layout" | "network" | "macs">

/**
 * Returns a function that reads the lab's state. Each call sends an HTTP request from the lab's client to the Service `web`, and to
 * the addresses that have waited longest for one. The others keep their last result, or are left out until they have one.
 */
export function createLabObserver(lab: ObservedLab): () => Promise<LabState> {
  const results = new Map<string, { readonly round: number; readonly result: ServiceReachability }>()
  let round = 0
  return async () => {
    const [services, routes] = await Promise.all([
      lab.kube.list("/api/v1/services"),
      lab.hasRouter ? readRouterRoutes(lab.layout) : [],
    ])
    const targets = services
      .filter(({ spec }: Service) => spec?.type === "LoadBalancer")
      .flatMap((service) => {
        const { name, namespace } = service.metadata
        const ips = getServiceIps(service)
        const label = namespace === "default" ? name : `${namespace}/${name}`
        return (ips.length === 0 ? [undefined] : ips).map((ip) => ({ id: `${label} ${ip}`, name: label, ip }))
      })
    const ids = new Set(targets.map(({ id }) => id))
    for (const id of results.keys()) if (!ids.has(id)) results.delete(id)

    const rank = ({ id, name }: (typeof targets)[number]) => (name === "web" ? -1 : (results.get(id)?.round ?? 0))
    const { pending = [], assigned = [] } = Object.groupBy(targets, ({ ip }) => (ip ? "assigned" : "pending"))
    const due = [...pending, ...assigned.sort((a, b) => rank(a) - rank(b)).slice(0, maxRequests)]
    round++
    await Promise.all(
      due.map(async ({ id, name, ip }) => results.set(id, { round, result: await observeService(lab, name, ip) })),
    )
    return { services: targets.flatMap(({ id }) => results.get(id)?.result ?? []), routes }
  }
}

async function observeService(lab: ObservedLab, name: string, ip: string | undefined): Promise<ServiceReachability> {
  const fetched = ip === undefined ? undefined : isAccepted(lab, ip) ? await lab.network.client.request(ip, 1) : untried
  const mac = isOnLabSegment(ip) ? await lab.network.client.getLearnedMac(ip) : undefined
  return {
    name,
    ip,
    arp: mac === undefined ? undefined : (lab.macs.get(mac) ?? mac),
    answer: fetched?.text,
    ok: fetched?.ok ?? false,
  }
}

const untried = { ok: false, text: "not tried: outside the lab's ranges" }

/** The lab's nodes accept only these ranges. Requests for another address would only disturb an experiment with it. */
function isAccepted({ layout: { subnets }, network }: ObservedLab, text: string): boolean {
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
