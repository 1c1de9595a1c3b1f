import type { NetworkInterface } from "../../common/host-network.ts"
import { hashName, type NodeMetaSubnets } from "../../cluster/node-meta.ts"
import { memoize } from "../../common/collections.ts"
import { getIpFamily, type Ip, isIpv6LinkLocal, parseIp } from "../../protocols/ip.ts"
import { getAddressBits, parsePrefix, type Prefix, toEnclosingPrefix } from "../../protocols/prefix.ts"

/** Returns the subnets of these interfaces, except link-local subnets and single addresses (/32, /128). */
export function collectSubnets(links: Iterable<Pick<NetworkInterface, "name" | "addresses">>): NodeMetaSubnets {
  return { list: [...links].flatMap(getLinkSubnets), complete: true }
}

/** Returns the subnets of one interface. */
export const getLinkSubnets = memoize(({ name, addresses }: Pick<NetworkInterface, "name" | "addresses">) => {
  const prefixes = new Set(addresses.flatMap((address) => toSubnet(address)?.text ?? []))
  return [...prefixes].sort().map((prefix) => ({ interface: hashName(name), prefix }))
})

/** Returns the subnets of one interface, parsed. */
export const getLinkPrefixes = memoize((link: NetworkInterface): readonly Prefix[] =>
  getLinkSubnets(link).flatMap(({ prefix }) => parsePrefix(prefix) ?? []),
)

function toSubnet({ address, prefixLength }: NetworkInterface["addresses"][number]): Prefix | undefined {
  const ip = parseIp(address)
  if (ip === undefined || prefixLength >= getAddressBits(getIpFamily(ip))) return undefined
  const prefix = toEnclosingPrefix(ip, prefixLength)
  return prefix.text === "fe80::/64" || prefix.text === "169.254.0.0/16" ? undefined : prefix
}

/** Returns the address at which other speakers test this machine: one with a subnet, IPv4 if possible, or the link-local one. */
export function selectMachineAddress({ addresses }: NetworkInterface): Ip | undefined {
  const usable = addresses.flatMap(({ address, prefixLength, tentative }) => {
    const ip = parseIp(address)
    return ip === undefined || tentative || prefixLength >= getAddressBits(getIpFamily(ip)) ? [] : [ip]
  })
  return usable.find((ip) => getIpFamily(ip) === "ipv4") ?? usable.find((ip) => !isIpv6LinkLocal(ip)) ?? usable[0]
}
