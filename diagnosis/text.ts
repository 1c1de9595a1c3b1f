import type { DiagnosisInput } from "./input.ts"
import type { ServicePool } from "../decisions/announcement/service-pool.ts"

/** Joins names as `a, b and c`. A long list ends with "and N more". */
export function formatList(names: readonly string[], max = 4): string {
  const shown = names.length > max + 1 ? [...names.slice(0, max), `${names.length - max} more`] : names
  if (shown.length < 2) return shown.join("")
  return `${shown.slice(0, -1).join(", ")} and ${shown.at(-1)}`
}

/** Returns the addresses in the Service's status, without hostname entries. */
export const listServiceAddresses = ({ service }: Pick<DiagnosisInput, "service">): readonly string[] =>
  service.ingress.flatMap(({ ip }) => (ip === "" ? [] : [ip]))

/**
 * Returns true if `protocol` applies to this address. The result is false only for a Service with addresses from two pools, if
 * the pool of this address is advertised only with the other protocol.
 */
export function isAddressAnnouncedBy(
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
export const selectSingularOrPlural = (names: readonly unknown[], singular: string, plural: string): string =>
  names.length === 1 ? singular : plural

/** Formats ports as `TCP ports 80 and 443 and UDP port 53`. */
export const formatPorts = (ports: DiagnosisInput["service"]["ports"]): string =>
  [...Map.groupBy(ports, ({ protocol }) => protocol)]
    .map(
      ([protocol, all]) =>
        `${protocol} ${selectSingularOrPlural(all, "port", "ports")} ${formatList(all.map(({ port }) => String(port)))}`,
    )
    .join(" and ")

/** Turns a statement into a sentence. Names, which may be case-sensitive, keep their first letter. */
export const toSentence = (text: string): string =>
  text
    .replace(/^(the|an?|another|no|gossip|pool|cannot) /, (word) => word.charAt(0).toUpperCase() + word.slice(1))
    .replace(/(?<![.?])$/, ".")

/** Describes the effect of unreachable addresses. */
export const describeUnreachableAddresses = (addresses: readonly string[]): string =>
  `does not answer at ${formatList(addresses)}`

/** Returns the sysctl key of an interface setting. A dot in the interface name becomes a slash. */
export const formatSysctlName = (interfaceName: string, name: string): string =>
  `net.ipv4.conf.${interfaceName.replaceAll(".", "/")}.${name}`

/** Removes duplicates and keeps the order. */
export const deduplicate = <T>(all: readonly T[]): readonly T[] => [...new Set(all)]
