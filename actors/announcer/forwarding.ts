import type { HostAddress, HostNetworkConfigReader } from "../../common/host-network.ts"
import type { ServiceKey } from "../../config/objects.ts"
import { hasLocalTrafficPolicy, listServingEndpoints } from "../../decisions/announcement/endpoints.ts"
import { coversPeer } from "../../decisions/announcement/route.ts"
import { type Announcement, listAnnouncedAddresses } from "../../decisions/announcement/transition.ts"
import { getIpFamily, type IpFamily, parseIp } from "../../protocols/ip.ts"
import { parsePrefix, type Prefix, prefixContains } from "../../protocols/prefix.ts"
import type { NodeHealth } from "../node-health/messages.ts"
import type { PeersStatus } from "../peers/messages.ts"
import { type AnnouncerCache, collectAnnouncements } from "./cache.ts"
import type { ForwardingFault } from "./messages.ts"

const maxServices = 200

interface Inputs {
  readonly config: { readonly nodeName: string }
  readonly cache: AnnouncerCache
  readonly bgp: PeersStatus
  readonly health: NodeHealth | undefined
}

type Link = HostAddress & { readonly subnet: Prefix }

/**
 * Finds the interfaces on which this node draws traffic for Pods, and does not forward it. Others may be off on purpose, as on
 * OpenShift. With `only`, it considers that Service alone.
 */
export function findForwardingFaults(
  { config, cache, bgp, health }: Inputs,
  host: Pick<HostNetworkConfigReader, "addresses" | "isForwarding">,
  only?: ServiceKey,
): readonly ForwardingFault[] {
  const links = listLinks(host.addresses())
  const devices = [...new Set(links.map(({ device }) => device))]
  const listOff = (family: IpFamily) => new Set(devices.filter((name) => host.isForwarding(name, family) === false))
  const off = { ipv4: listOff("ipv4"), ipv6: listOff("ipv6") }

  const nodeIps = new Set<string>(cache.nodes.values().flatMap(({ internalIPs }) => internalIPs))
  const ownIps = new Set(links.map(({ address }) => address))
  const hasKubeProxy = health?.isKubeProxyUp !== undefined
  function needsForwarding(key: ServiceKey): boolean {
    const { service } = cache.records.get(key) ?? {}
    const isLocal = service !== undefined && hasLocalTrafficPolicy(service)
    return listServingEndpoints(cache.endpoints.get(key)).some(({ nodeName, addresses: [address = ""] }) => {
      if (nodeName === config.nodeName) return !nodeIps.has(address)
      if (isLocal || ownIps.has(address)) return false
      // kube-proxy forwards to other hosts too. Without it, the node itself may answer in their place.
      return hasKubeProxy || (nodeName !== undefined && !nodeIps.has(address))
    })
  }

  const routers = bgp.sessions.flatMap(({ name, address, state }) => (state === "established" ? { name, address } : []))
  const faults = new Map<string, ForwardingFault & { services: ServiceKey[] }>()
  for (const [key, announcement] of collectAnnouncements(cache.records)) {
    if (key !== (only ?? key)) continue
    for (const { family, names } of listEntrances(announcement, links, routers)) {
      const [name] = names
      if (name === undefined || !names.every((one) => off[family].has(one)) || !needsForwarding(key)) continue
      const fault = faults.get(`${family} ${name}`) ?? { interface: name, family, services: [] }
      faults.set(`${family} ${name}`, fault)
      if (fault.services.at(-1) !== key && fault.services.length < maxServices) fault.services.push(key)
    }
  }
  return [...faults.values()]
}

const listLinks = (addresses: readonly HostAddress[]): readonly Link[] =>
  addresses.flatMap((link) => {
    const subnet = parsePrefix(link.cidr ?? "")
    // kube-proxy in IPVS mode assigns the Services' addresses, as host addresses.
    return subnet === undefined || /^127\.|\.\d+\/32$|\/128$/.test(link.cidr ?? "") ? [] : { ...link, subnet }
  })

/** For each way in, lists the interfaces on which the traffic may arrive: those in the subnet of the address or of a router. */
function listEntrances(
  announcement: Announcement,
  links: readonly Link[],
  routers: readonly { readonly name: string; readonly address: string }[],
): readonly { readonly family: IpFamily; readonly names: readonly string[] }[] {
  function selectNear(text: string, allowed: "all" | readonly string[] = "all"): readonly string[] {
    const ip = parseIp(text)
    const usable = links.filter(({ device }) => allowed === "all" || allowed.includes(device))
    const near = usable.filter(({ subnet }) => ip !== undefined && prefixContains(subnet, ip))
    return (near.length > 0 ? near : usable).map(({ device }) => device)
  }
  const used = routers.filter(({ name }) => announcement.bgp?.routes.some((route) => coversPeer(route, name)))
  return [
    ...(listAnnouncedAddresses(announcement, "layer2") ?? []).map((ip) => ({
      family: getIpFamily(ip),
      names: selectNear(ip, announcement.layer2?.interfaces),
    })),
    ...(listAnnouncedAddresses(announcement, "bgp") ?? []).flatMap((ip) =>
      used.map(({ address }) => ({ family: getIpFamily(ip), names: selectNear(address) })),
    ),
  ]
}
