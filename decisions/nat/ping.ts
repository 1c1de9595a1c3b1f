import type { NetworkInterface } from "../../common/host-network.ts"
import type { PingHead, Sources } from "../../common/nat-tables.ts"
import { getIpFamily, type Ip, type IpFamily, isLinkLocal, parseIp } from "../../protocols/ip.ts"
import { listSources, type ServedAddress } from "./address.ts"

/** Returns whom the address answers. Undefined if it answers nobody. */
export function decidePing(ip: Ip, address: ServedAddress | undefined): Sources | undefined {
  // A DHCP server does not offer an address that answers, not even to its last holder.
  if (address === undefined || address.announced === "no" || address.isLeased) return undefined
  const all = address.services.map(({ service }) => listSources(service, ip))
  const ranges = all.flatMap((sources) => (sources === "all" ? [] : sources))
  return all.includes("all") ? "all" : ranges.length > 0 ? ranges : undefined
}

/** Returns the addresses with which this node's kernel takes the requests. */
export function planPing(
  family: IpFamily,
  interfaces: readonly NetworkInterface[],
  nodeIps: ReadonlySet<string>,
): PingHead {
  // Each Pod's interface may have a link-local address, and a new Pod must cause no write.
  const usable = interfaces.flatMap(({ name, loopback, addresses: own }) =>
    own.flatMap(({ address, tentative, prefixLength }) => {
      const ip = parseIp(address)
      const isUsable = ip !== undefined && getIpFamily(ip) === family && !isLinkLocal(ip) && !tentative
      const hasSubnet = !loopback && prefixLength < (family === "ipv4" ? 32 : 128)
      return isUsable && !/^127\.|^::1$/.test(ip) ? { name, ip, hasSubnet } : []
    }),
  )
  const fallback = usable.find(({ ip }) => nodeIps.has(ip)) ?? usable.find(({ hasSubnet }) => hasSubnet) ?? usable[0]
  const names = usable.flatMap(({ name, hasSubnet }) => (hasSubnet ? name : []))
  return { interfaces: [...new Set(names)], fallback: fallback?.ip }
}
