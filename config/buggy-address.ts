import type { IpFamily } from "../protocols/ip.ts"

/** Returns true for an IPv4 address that ends in .0 or .255, which `avoidBuggyIPs` skips. */
export const isBuggyAddress = (number: bigint, family: IpFamily): boolean => {
  const octet = number & 0xffn
  return family === "ipv4" && (octet === 0n || octet === 255n)
}
