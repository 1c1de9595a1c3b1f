import { type IpFamily, getIpFamily, type Ip, ipFromNumber, ipToNumber, parseIp } from "./ip.ts"

/** An IP prefix (CIDR block) whose host bits are zero. `text` is its canonical notation, which can serve as a `Map` key. */
export interface Prefix {
  readonly address: Ip
  readonly length: number
  readonly family: IpFamily
  readonly text: string
}

/** Returns the address length of a family in bits. */
export const getAddressBits = (family: IpFamily): number => (family === "ipv4" ? 32 : 128)

/** Returns the prefix of this length that contains the address. The length must be valid for the family. */
export function toEnclosingPrefix(ip: Ip, length: number): Prefix {
  const family = getIpFamily(ip)
  const hostBits = BigInt(getAddressBits(family) - length)
  const address = ipFromNumber((ipToNumber(ip) >> hostBits) << hostBits, family)
  return { address, length, family, text: `${address}/${length}` }
}

/** Parses CIDR notation and clears the host bits. Returns undefined if it is invalid, including spaces and leading zeros. */
export function parsePrefix(text: string): Prefix | undefined {
  const slash = text.indexOf("/")
  if (slash < 0) return undefined
  const ip = parseIp(text.slice(0, slash))
  const length = text.slice(slash + 1)
  if (ip === undefined || !/^(0|[1-9]\d{0,2})$/.test(length) || Number(length) > getAddressBits(getIpFamily(ip)))
    return undefined
  return toEnclosingPrefix(ip, Number(length))
}

/** Returns true if the address is in the prefix, and false if the families differ. */
export function prefixContains(prefix: Prefix, ip: Ip): boolean {
  if (getIpFamily(ip) !== prefix.family) return false
  const hostBits = BigInt(getAddressBits(prefix.family) - prefix.length)
  return ipToNumber(ip) >> hostBits === ipToNumber(prefix.address) >> hostBits
}

/** Returns true if `ip` is in the subnet of an interface's address. A /32 or /128 has no room for a neighbor. */
export function isInSubnet(ip: Ip, own: { readonly address: string; readonly prefixLength: number }): boolean {
  // This test comes first, because a node can have thousands of such addresses.
  if (own.prefixLength === (own.address.includes(":") ? 128 : 32)) return false
  const address = parseIp(own.address)
  return address !== undefined && prefixContains(toEnclosingPrefix(address, own.prefixLength), ip)
}
