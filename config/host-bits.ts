import { type Ip, ipFromNumber, parseIp } from "../protocols/ip.ts"
import { getPrefixBounds } from "../protocols/ip-range.ts"
import { type Prefix, parsePrefix } from "../protocols/prefix.ts"

/** A CIDR such as 192.0.2.110/28. As in MetalLB, it stands for the whole block, which starts below `written`. */
export interface HostBitsCidr {
  readonly written: Ip
  readonly block: Prefix
}

/** Finds the CIDRs with host bits among a pool's `spec.addresses` or exclusions. */
export const findHostBits = (addresses: readonly string[]): readonly HostBitsCidr[] =>
  addresses.flatMap((text) => {
    const block = parsePrefix(text)
    const written = parseIp(text.split("/")[0] ?? "")
    return block === undefined || written === undefined || written === block.address ? [] : { written, block }
  })

/** Names the real range, and the way to write the one that was probably meant. */
export function describeHostBits({ written, block }: HostBitsCidr): string {
  const last = ipFromNumber(getPrefixBounds(block).last, block.family)
  return `${written}/${block.length} means ${block.address}-${last}. To start at ${written}, write a range such as ${written}-${last}`
}
