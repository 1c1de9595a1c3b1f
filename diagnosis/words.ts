import type { Known } from "./known.ts"
import type { ServicePool } from "../decisions/announcement/service-pool.ts"

/** `node-1`, `node-1 and node-2`, `node-1, node-2 and node-3`; of many the first few. */
export function list(names: readonly string[], most = 4): string {
  const shown = names.length > most + 1 ? [...names.slice(0, most), `${names.length - most} more`] : names
  if (shown.length < 2) return shown.join("")
  return `${shown.slice(0, -1).join(", ")} and ${shown.at(-1)}`
}

export const addressesOf = ({ service }: Pick<Known, "service">): readonly string[] =>
  service.ingress.flatMap(({ ip }) => (ip === "" ? [] : [ip]))

/** Returns false if the Service uses two pools, and this address is advertised only with the other protocol. */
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

export const plural = (count: number, one: string, many = `${one}s`): string => `${count} ${count === 1 ? one : many}`

/** `has` or `have` behind a list of names. */
export const verb = (names: readonly unknown[], one: string, many: string): string => (names.length === 1 ? one : many)

/** Formats ports as `TCP ports 80 and 443 and UDP port 53`. */
export const portNames = (ports: Known["service"]["ports"]): string =>
  [...Map.groupBy(ports, ({ protocol }) => protocol)]
    .map(([protocol, all]) => `${protocol} ${verb(all, "port", "ports")} ${list(all.map(({ port }) => String(port)))}`)
    .join(" and ")

/** Turns a statement into a sentence. Names, which may be case-sensitive, keep their first letter. */
export const sentence = (text: string): string =>
  text
    .replace(/^(the|an?|another|no|gossip|pool|cannot) /, (word) => word.charAt(0).toUpperCase() + word.slice(1))
    .replace(/(?<![.?])$/, ".")

/** What clients notice of an address that nobody can reach. */
export const silentAt = (addresses: readonly string[]): string => `does not answer at ${list(addresses)}`

/** A setting of the kernel for one interface, as `sysctl` takes it: the dot in the name of a VLAN is a slash there. */
export const settingOf = (interfaceName: string, name: string): string =>
  `net.ipv4.conf.${interfaceName.replaceAll(".", "/")}.${name}`

export const unique = <T>(all: readonly T[]): readonly T[] => [...new Set(all)]
