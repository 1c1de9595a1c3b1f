import { parseIp } from "../protocols/ip.ts"
import { parsePrefix, type Prefix, prefixContains } from "../protocols/prefix.ts"
import type { DiagnosisInput } from "./input.ts"
import type { ObservedInterface } from "./observations.ts"
import { getObservation } from "./checks.ts"

/** Returns the first subnet in `cidrs` that contains the address. */
export function findSubnet(address: string, cidrs: readonly string[]): Prefix | undefined {
  const ip = parseIp(address)
  return ip && cidrs.flatMap((text) => parsePrefix(text) ?? []).find((prefix) => prefixContains(prefix, ip))
}

/** Returns true if two addresses or prefixes are both IPv4 or both IPv6. */
export const isSameFamily = (a: string, b: string): boolean => a.includes(":") === b.includes(":")

/** Returns the interfaces that a node reported. The list is empty if it did not report any. */
export const listNodeInterfaces = (input: DiagnosisInput, node: string): readonly ObservedInterface[] =>
  getObservation(input, node, "interfaces")?.interfaces ?? []

/** Returns the node's interfaces in the subnet of the address. Ignores /32 and /128 addresses, as on `kube-ipvs0`. */
export const findAttachedInterfaces = (
  input: DiagnosisInput,
  node: string,
  address: string,
): readonly ObservedInterface[] =>
  listNodeInterfaces(input, node).filter(
    ({ addresses }) =>
      findSubnet(
        address,
        addresses.filter((text) => !/\.\d+\/32$|\/128$/.test(text)),
      ) !== undefined,
  )

/** Returns the node's directly connected subnet that contains the address, or undefined if there is none. */
export function findAttachedSubnet(input: DiagnosisInput, node: string, address: string): Prefix | undefined {
  const cidrs = findAttachedInterfaces(input, node, address).flatMap(({ addresses }) => addresses)
  return findSubnet(address, cidrs)
}

/** Returns true if `loadBalancerSourceRanges` admits the source. As in kube-proxy, only ranges of the same IP family count. */
export function isSourceAllowed({ sourceRanges }: DiagnosisInput, source: string): boolean {
  const ranges = sourceRanges.filter((range) => isSameFamily(range, source))
  return ranges.length === 0 || findSubnet(source, ranges) !== undefined
}
