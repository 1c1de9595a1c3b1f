import type { HostAddress, HostNetworkConfigReader } from "../../common/host-network.ts"
import type { EndpointSliceEntry, ServiceKey } from "../../config/objects.ts"
import type { ConfigSnapshot } from "../../config/snapshot.ts"
import { findRange } from "../../decisions/allocation/pool-index.ts"
import { getPoolScope, podsScope } from "../../decisions/announcement/faults.ts"
import { mergeInterfaces } from "../../decisions/announcement/interfaces.ts"
import { hasLocalTrafficPolicy, listServingEndpoints } from "../../decisions/announcement/endpoints.ts"
import { coversPeer } from "../../decisions/announcement/route.ts"
import { type Announcement, listAnnouncedAddresses } from "../../decisions/announcement/transition.ts"
import { getIpFamily, type IpFamily, parseIp } from "../../protocols/ip.ts"
import { parsePrefix, type Prefix, prefixContains } from "../../protocols/prefix.ts"
import type { NodeHealth } from "./messages.ts"
import type { PeersStatus } from "../peers/messages.ts"
import { type AnnouncerCache, collectAnnouncements } from "../announcer/cache.ts"
import type { ForwardingFault } from "../announcer/messages.ts"

const maxServices = 200

interface Inputs {
  readonly config: { readonly nodeName: string }
  readonly cache: AnnouncerCache
  readonly bgp: PeersStatus
  readonly health: NodeHealth | undefined
}

type Link = HostAddress & { readonly subnet: Prefix }

type Host = Pick<HostNetworkConfigReader, "addresses" | "isForwarding">

function readForwarding({ config, cache, bgp, health }: Inputs, host: Host) {
  const links = listLinks(host.addresses())
  const devices = [...new Set(links.map(({ device }) => device))]
  const listOff = (family: IpFamily) => new Set(devices.filter((name) => host.isForwarding(name, family) === false))
  const off = { ipv4: listOff("ipv4"), ipv6: listOff("ipv6") }
  const isClosed = ({ family, names }: Entrance) => names.length > 0 && names.every((one) => off[family].has(one))

  let nodeIps: ReadonlySet<string> | undefined
  const isNodeIp = (address: string) =>
    (nodeIps ??= new Set(cache.nodes.values().flatMap(({ internalIPs }) => internalIPs))).has(address)
  const ownIps = new Set(links.map(({ address }) => address))
  const hasKubeProxy = health?.isKubeProxyUp !== undefined
  function needsForwarding(key: ServiceKey): boolean {
    const { service } = cache.records.get(key) ?? {}
    const isLocal = service !== undefined && hasLocalTrafficPolicy(service)
    return listServingEndpoints(cache.endpoints.get(key)).some(({ nodeName, addresses: [address = ""] }) => {
      if (nodeName === config.nodeName) return !isNodeIp(address)
      if (isLocal || ownIps.has(address)) return false
      // kube-proxy forwards to other hosts too. Without it, the node itself may answer in their place.
      return hasKubeProxy || (nodeName !== undefined && !isNodeIp(address))
    })
  }

  const routers = bgp.sessions.flatMap(({ name, address, state }) => (state === "established" ? { name, address } : []))
  const isCutOff = ({ nodeName, addresses: [address = ""] }: EndpointSliceEntry) =>
    nodeName === config.nodeName &&
    !ownIps.has(address) &&
    !isNodeIp(address) &&
    isClosed({ family: address.includes(":") ? "ipv6" : "ipv4", names: devices })
  const hasCutOffPods = () =>
    Object.values(off).some(({ size }) => size === devices.length) &&
    cache.records.keys().some((key) => listServingEndpoints(cache.endpoints.get(key)).some(isCutOff))
  return { links, routers, isClosed, needsForwarding, hasCutOffPods }
}

/**
 * Finds the interfaces on which this node draws traffic for Pods, and does not forward it. Others may be off on purpose, as on
 * OpenShift. With `only`, it considers that Service alone.
 */
export function findForwardingFaults(inputs: Inputs, host: Host, only?: ServiceKey): readonly ForwardingFault[] {
  const { links, routers, isClosed, needsForwarding } = readForwarding(inputs, host)
  const faults = new Map<string, ForwardingFault & { services: ServiceKey[] }>()
  for (const [key, announcement] of collectAnnouncements(inputs.cache.records)) {
    if (key !== (only ?? key)) continue
    for (const { family, names } of listEntrances(announcement, links, routers).filter(isClosed)) {
      const [name] = names
      if (name === undefined || !needsForwarding(key)) continue
      const fault = faults.get(`${family} ${name}`) ?? { interface: name, family, services: [] }
      faults.set(`${family} ${name}`, fault)
      if (fault.services.at(-1) !== key && fault.services.length < maxServices) fault.services.push(key)
    }
  }
  return [...faults.values()]
}

/**
 * Returns the scopes of the pools for which that would be so, whether or not this node announces their addresses.
 * A node without such a pool may still have Pods that the other nodes' clients do not reach.
 */
export function listUnforwardedPools(inputs: Inputs, host: Host, { pools }: ConfigSnapshot): readonly number[] {
  const { config, cache } = inputs
  const { links, routers, isClosed, needsForwarding, hasCutOffPods } = readForwarding(inputs, host)
  const isOwn = ({ nodes }: { readonly nodes: ReadonlySet<string> }) => nodes.has(config.nodeName)
  const closed = [...pools.values()].flatMap(({ name, blocks, l2Advertisements, bgpAdvertisements }) =>
    [...Map.groupBy(blocks, ({ family }) => family)].flatMap(([family, own]) => {
      const allowed = mergeInterfaces(l2Advertisements.filter(isOwn))
      const ways = {
        layer2: l2Advertisements.some(isOwn) ? own.flatMap(({ address }) => selectNear(links, address, allowed)) : [],
        bgp: bgpAdvertisements.some(isOwn) ? routers.flatMap(({ address }) => selectNear(links, address)) : [],
      }
      const protocols = (["layer2", "bgp"] as const).filter((one) => isClosed({ family, names: ways[one] }))
      return protocols.map((protocol) => ({ pool: `${name} ${family}`, scope: getPoolScope(protocol, name, family) }))
    }),
  )

  const unused = new Set(closed.map(({ pool }) => pool))
  for (const [key, { ips }] of cache.records) {
    if (unused.size === 0) break
    const own = ips.map((ip) => `${findRange(pools, ip)?.name} ${getIpFamily(ip)}`).filter((pool) => unused.has(pool))
    if (own.length > 0 && needsForwarding(key)) for (const pool of own) unused.delete(pool)
  }
  const scopes = closed.flatMap(({ pool, scope }) => (unused.has(pool) ? [] : scope))
  return scopes.length === 0 && hasCutOffPods() ? [podsScope] : scopes
}

const listLinks = (addresses: readonly HostAddress[]): readonly Link[] =>
  addresses.flatMap((link) => {
    const subnet = parsePrefix(link.cidr ?? "")
    // kube-proxy in IPVS mode assigns the Services' addresses, as host addresses.
    return subnet === undefined || /^127\.|\.\d+\/32$|\/128$/.test(link.cidr ?? "") ? [] : { ...link, subnet }
  })

/** The interfaces on which traffic may arrive in one way. */
interface Entrance {
  readonly family: IpFamily
  readonly names: readonly string[]
}

/** Returns the interfaces in the subnet of the address, or all that are allowed if there is none. */
function selectNear(links: readonly Link[], text: string, allowed: "all" | readonly string[] = "all"): string[] {
  const ip = parseIp(text)
  const usable = links.filter(({ device }) => allowed === "all" || allowed.includes(device))
  const near = usable.filter(({ subnet }) => ip !== undefined && prefixContains(subnet, ip))
  return (near.length > 0 ? near : usable).map(({ device }) => device)
}

/** Lists the ways in: near each address, and near each router. */
function listEntrances(
  announcement: Announcement,
  links: readonly Link[],
  routers: readonly { readonly name: string; readonly address: string }[],
): readonly Entrance[] {
  const used = routers.filter(({ name }) => announcement.bgp?.routes.some((route) => coversPeer(route, name)))
  return [
    ...(listAnnouncedAddresses(announcement, "layer2") ?? []).map((ip) => ({
      family: getIpFamily(ip),
      names: selectNear(links, ip, announcement.layer2?.interfaces),
    })),
    ...(listAnnouncedAddresses(announcement, "bgp") ?? []).flatMap((ip) =>
      used.map(({ address }) => ({ family: getIpFamily(ip), names: selectNear(links, address) })),
    ),
  ]
}
