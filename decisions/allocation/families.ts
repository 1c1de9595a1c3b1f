import type { ParsedService } from "../../config/objects.ts"
import { type IpFamily, getIpFamily, type Ip, parseIp } from "../../protocols/ip.ts"
import { err, ok, type Result } from "../../common/result.ts"
import type { IpFamilyError, StackFamily } from "./reasons.ts"

/** Returns the family of one address, or `dual` for an IPv4 and an IPv6 address. Any other list is an error. */
export function getStackFamily(addresses: readonly string[]): Result<StackFamily, IpFamilyError> {
  const [a, b] = addresses
  if (a === undefined || addresses.length > 2) return err({ kind: "addresses-count", addresses })
  const families = addresses.map((text) => parseIp(text)).map((ip) => ip && getIpFamily(ip))
  if (families.includes(undefined)) return err({ kind: "addresses-unreadable", addresses })
  const [first, second] = families
  if (first === undefined || first === second) return err({ kind: "addresses-same-family", addresses: [a, b ?? ""] })
  return ok(second === undefined ? first : "dual")
}

/** Returns `ipv6` for an IPv4 address, and vice versa. */
export const getOtherFamily = (ip: Ip): IpFamily => (getIpFamily(ip) === "ipv4" ? "ipv6" : "ipv4")

/** Compares two lists of distinct addresses, ignoring their order. */
export const hasSameAddresses = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every((text) => b.includes(text))

/** Returns true for `ipFamilyPolicy: PreferDualStack`. */
export const prefersDualStack = (service: ParsedService): boolean => service.ipFamilyPolicy === "PreferDualStack"

/** Returns the first IPv4 and the first IPv6 address, in their original order. */
export const pickFirstPerFamily = (addresses: readonly Ip[]): readonly Ip[] =>
  addresses.filter((ip, index) => addresses.findIndex((other) => getIpFamily(other) === getIpFamily(ip)) === index)

/** The combinations of IP families that a Service accepts, best first. */
export type FamilyOptions = readonly (readonly IpFamily[])[]

/**
 * Returns the combinations of IP families that a Service accepts, best first. As in MetalLB, IPv4 comes first in a dual-stack
 * assignment, regardless of `ipFamilies`.
 */
export function listFamilyOptions(family: StackFamily, { ipFamilyPolicy, ipFamilies }: ParsedService): FamilyOptions {
  if (family !== "dual") return [[family]]
  if (ipFamilyPolicy === "RequireDualStack") return [["ipv4", "ipv6"]]
  // This case cannot occur: the API server never gives a SingleStack Service cluster IPs of both families.
  if (ipFamilyPolicy !== "PreferDualStack") return []
  const primary: IpFamily = ipFamilies[0] === "IPv6" ? "ipv6" : "ipv4"
  return [["ipv4", "ipv6"], [primary], [primary === "ipv4" ? "ipv6" : "ipv4"]]
}
