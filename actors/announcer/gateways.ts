import type { HostNetworkConfigReader } from "../../common/host-network.ts"
import { maxGateways, type ParsedNode } from "../../config/objects.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"
import type { ConfigSnapshot } from "../../config/snapshot.ts"

export const gatewayScanMs = 60_000
const maxRoutes = 1_000
/** An unassigned global address, which only the default route covers. The lookup sends no packet. */
const remoteIpv6 = "2000::"

/** Returns the next hops of this node's widest routes, sorted. Other nodes and link-local addresses do not count. */
export function findGateways(
  host: HostNetworkConfigReader | undefined,
  nodes: ReadonlyMap<string, ParsedNode>,
): readonly Ip[] {
  const [routes, ipv6] = [host?.listRoutes(maxRoutes), host?.reach(remoteIpv6)]
  const getLength = ({ prefix }: { readonly prefix: string }) => Number(prefix.split("/")[1])
  const hops = [
    ...(ipv6?.ok ? [ipv6.value] : []),
    ...(routes?.ok ? routes.value : []).toSorted((a, b) => getLength(a) - getLength(b)),
  ]
  const own = new Set(nodes.values().flatMap(({ internalIPs }) => internalIPs))
  const gateways = hops.flatMap(({ gateway = "" }) => parseIp(gateway) ?? [])
  return [...new Set(gateways)]
    .filter((ip) => !own.has(ip) && !ip.startsWith("fe80:"))
    .slice(0, maxGateways)
    .sort()
}

/** Returns the BGP peers that this Node's annotations name. The controller must not assign them, and caches no annotations. */
export const listAnnotatedRouters = (snapshot: ConfigSnapshot | undefined): readonly Ip[] =>
  (snapshot?.peers ?? []).flatMap(({ from: { peerAddress: source } = {} }) =>
    source?.kind === "annotation" ? (parseIp(source.value ?? "") ?? []) : [],
  )
