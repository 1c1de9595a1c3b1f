import type { NetworkInterface } from "../../common/host-network.ts"
import type { PingRules, Sources } from "../../common/nat-tables.ts"
import { getIpFamily, type Ip, type IpFamily, isLinkLocal, parseIp } from "../../protocols/ip.ts"
import { listSources, type ServedAddress } from "./address.ts"

/** Each range is a rule. An address whose ranges do not fit any more does not answer. */
const maxRanges = 5_000

/** Returns whom the address answers. Undefined if it answers nobody. */
export function decidePing(ip: Ip, address: ServedAddress | undefined): Sources | undefined {
  // A DHCP server does not offer an address that answers, not even to its last holder.
  if (address === undefined || address.announced === "no" || address.isLeased) return undefined
  const all = address.services.map(({ service }) => listSources(service, ip))
  const ranges = all.flatMap((sources) => (sources === "all" ? [] : sources))
  return all.includes("all") ? "all" : ranges.length > 0 ? ranges : undefined
}

/** Returns undefined if no address of the family answers. The addresses of nodes are left to their kernels. */
export function planPing(
  family: IpFamily,
  wanted: ReadonlyMap<Ip, Sources>,
  interfaces: readonly NetworkInterface[],
  nodeIps: readonly string[],
): PingRules | undefined {
  const local = new Set([...nodeIps, ...interfaces.flatMap(({ addresses }) => addresses.map(({ address }) => address))])
  const addresses = new Map<Ip, Sources>()
  let ranges = 0
  for (const [ip, sources] of wanted) {
    if (getIpFamily(ip) !== family || local.has(ip)) continue
    if (sources !== "all") ranges += sources.length
    if (sources === "all" || ranges <= maxRanges) addresses.set(ip, sources)
  }
  if (addresses.size === 0) return undefined

  // Each Pod's interface may have a link-local address, and a new Pod must cause no write.
  const usable = interfaces.flatMap(({ name, loopback, addresses: own }) =>
    own.flatMap(({ address, tentative, prefixLength }) => {
      const ip = parseIp(address)
      const isUsable = ip !== undefined && getIpFamily(ip) === family && !isLinkLocal(ip) && !loopback && !tentative
      return isUsable ? { name, ip, isHostRoute: prefixLength === (family === "ipv4" ? 32 : 128) } : []
    }),
  )
  const fallback = usable.find(({ ip }) => nodeIps.includes(ip)) ?? usable[0]
  const names = usable.flatMap(({ name, isHostRoute }) => (isHostRoute ? [] : name))
  return { addresses, interfaces: [...new Set(names)], fallback: fallback?.ip }
}
