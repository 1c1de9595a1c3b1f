import type { ParsedService } from "../../config/objects.ts"
import { selectorsAllow } from "../../config/selector.ts"
import type { BGPAdvertisement } from "../../config/snapshot.ts"
import { getIpFamily, type Ip, ipToNumber } from "../../protocols/ip.ts"
import { getSharingConstraints } from "../allocation/request.ts"

/** Returns true if a BGPAdvertisement of the address's pool applies to that address. */
export function coversIp({ family, ranges }: BGPAdvertisement, ip: Ip): boolean {
  const own = getIpFamily(ip)
  if ((family ?? own) !== own) return false
  if (ranges === undefined) return true
  const number = ipToNumber(ip)
  return ranges.some((range) => range.family === own && range.first <= number && number <= range.last)
}

/** Services that share an address share its route, so an invalid advertisement for one of them concerns the others too. */
export const coversService = ({ serviceSelectors, isInvalid }: BGPAdvertisement, service: ParsedService): boolean =>
  selectorsAllow(serviceSelectors, service.labels) ||
  (isInvalid === true && getSharingConstraints(service).sharing !== "")

/** Returns the length of the prefix that the advertisement sends for an address. */
export const getPrefixLength = (advertisement: BGPAdvertisement, ip: Ip): number =>
  getIpFamily(ip) === "ipv4" ? advertisement.aggregationLength : advertisement.aggregationLengthV6

/** Returns the invalid ones of `others` that would send the same prefix for the address. Their peers must not get that route. */
export const listBlocking = (
  advertisement: BGPAdvertisement,
  ip: Ip,
  others: readonly BGPAdvertisement[],
): readonly BGPAdvertisement[] =>
  others.filter(
    (other) =>
      other.isInvalid && coversIp(other, ip) && getPrefixLength(other, ip) === getPrefixLength(advertisement, ip),
  )
