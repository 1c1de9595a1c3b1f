import type { DiagnosisInput } from "./input.ts"
import type { ServicePort } from "./observations.ts"
import type { ServicePool } from "../decisions/announcement/service-pool.ts"

/** Joins names as `a, b and c`. A long list ends with "and N more". */
export function formatList(names: readonly string[], maxNames = 4): string {
  const shown = names.length > maxNames + 1 ? [...names.slice(0, maxNames), `${names.length - maxNames} more`] : names
  if (shown.length < 2) return shown.join("")
  return `${shown.slice(0, -1).join(", ")} and ${shown.at(-1)}`
}

/** Returns the addresses in the Service's status, without hostname entries. */
export const listServiceAddresses = ({ service }: Pick<DiagnosisInput, "service">): readonly string[] =>
  service.ingress.flatMap(({ ip }) => (ip === "" ? [] : [ip]))

/**
 * Returns whether the diagnosis should check `protocol` (layer 2 or BGP) for one address of a Service.
 * A dual-stack Service with two pools may use layer 2 for one address and BGP for the other.
 */
export function usesProtocol(
  { pool }: { readonly pool?: ServicePool },
  address: string,
  protocol: "layer2" | "bgp",
): boolean {
  const { layer2Ips, l2Advertisements = [], bgpAdvertisements = [] } = pool ?? {}
  if (!bgpAdvertisements.some(({ family }) => family !== undefined)) return true
  const hasLayer2 = layer2Ips?.some((ip) => ip === address) ?? l2Advertisements.length > 0
  const hasBgp = bgpAdvertisements.some(({ family }) => family === (address.includes(":") ? "ipv6" : "ipv4"))
  return protocol === "layer2" ? hasLayer2 || !hasBgp : hasBgp || !hasLayer2
}

/** Formats a count with its noun: `1 node`, `2 nodes`. */
export const pluralize = (count: number, singular: string, plural = `${singular}s`): string =>
  `${count} ${count === 1 ? singular : plural}`

/** Selects the singular or plural form for a list. */
export const inflect = (names: readonly unknown[], singular: string, plural: string): string =>
  names.length === 1 ? singular : plural

/** Formats ports as `TCP ports 80 and 443 and UDP port 53`. */
export const formatPorts = (ports: readonly ServicePort[]): string =>
  [...Map.groupBy(ports, ({ protocol }) => protocol)]
    .map(
      ([protocol, all]) =>
        `${protocol} ${inflect(all, "port", "ports")} ${formatList(all.map(({ port }) => String(port)))}`,
    )
    .join(" and ")

/** Adds a final period, and capitalizes the first word if it is a common one such as "the". Object names are left unchanged. */
export const toSentence = (text: string): string =>
  text
    .replace(/^(the|an?|another|no|gossip|pool|cannot) /, (word) => word.charAt(0).toUpperCase() + word.slice(1))
    .replace(/(?<![.?])$/, ".")

/** Returns the statement "SERVICE does not answer at ADDRESSES", which starts the summary line of a diagnosis. */
export const describeUnreachable = (service: string, addresses: readonly string[]): string =>
  `${service} does not answer at ${formatList(addresses)}`

/** Returns the statement for a fault that spares some connections. */
export const describeUnreliable = (service: string, addresses: readonly string[]): string =>
  `${service} is unreliable at ${formatList(addresses)}`

/** Returns that statement with the number of connections that failed. */
export const describeShare = (service: string, address: string, failed: number, total: number): string =>
  `${describeUnreliable(service, [address])} (${failed} of ${total} connections ${failed === 1 ? "fails" : "fail"})`

/** Returns the sysctl key of an interface setting. A dot in the interface name becomes a slash. */
export const formatSysctlName = (interfaceName: string, setting: string): string =>
  `net.ipv4.conf.${interfaceName.replaceAll(".", "/")}.${setting}`

/** Removes duplicates and keeps the order. */
export const deduplicate = <T>(items: readonly T[]): readonly T[] => [...new Set(items)]

export const getFamilyName = (address: string): string => (address.includes(":") ? "IPv6" : "IPv4")
