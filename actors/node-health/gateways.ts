import type { HostNetworkConfigReader } from "../../common/host-network.ts"
import { maxGateways } from "../../config/objects.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"

const maxRoutes = 1_000
/** An unassigned global address, which only the default route covers. The lookup sends no packet. */
const remoteIpv6 = "2000::"

/** Returns the next hops of this node's widest routes, sorted. Other nodes and link-local addresses do not count. */
export function findGateways(
  host: HostNetworkConfigReader | undefined,
  nodeAddresses: ReadonlySet<string>,
): readonly Ip[] {
  const routes = host?.listRoutes(maxRoutes)
  const ipv6 = host?.reach(remoteIpv6)
  const getLength = ({ prefix }: { readonly prefix: string }) => Number(prefix.split("/")[1])
  const hops = [
    ...(ipv6?.ok ? [ipv6.value] : []),
    ...(routes?.ok ? routes.value : []).toSorted((a, b) => getLength(a) - getLength(b)),
  ]
  const gateways = hops.flatMap(({ gateway = "" }) => parseIp(gateway) ?? [])
  return [...new Set(gateways)]
    .filter((ip) => !nodeAddresses.has(ip) && !ip.startsWith("fe80:"))
    .slice(0, maxGateways)
    .sort()
}
