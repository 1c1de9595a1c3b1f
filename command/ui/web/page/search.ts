import type { ServiceModel } from "../../model/view-model.ts"

/** The search term for Services with a problem. */
export const problemSearchTerm = "is:problem"

const isFaulty = ({ problem, fault }: ServiceModel): boolean => (problem ?? fault) !== undefined

function listStates({ addresses, problem, fault, layer2, bgp }: ServiceModel): readonly string[] {
  if (problem !== undefined) return [problemSearchTerm, addresses.length === 0 ? "pending" : "unannounced"]
  const faults = fault === undefined ? [] : [problemSearchTerm, fault.severity === "bad" ? "broken" : "warning"]
  return [...faults, layer2.length + bgp.length > 0 ? "announced" : "unknown", ...(bgp.length > 0 ? ["bgp"] : [])]
}

/** Splits `192.0.2.1:443` and `[2001:db8::1]:443`. Any other word is returned whole. */
const splitPort = (word: string): readonly [host: string, port?: string] => {
  const [, ipv4, ipv6, port] = /^(?:([\d.]+)|\[(.+)\]):(\d+)$/.exec(word) ?? []
  return port === undefined ? [word] : [ipv4 ?? ipv6 ?? "", port]
}

/** Gives an IPv6 address its canonical form, in which the Services have theirs. */
const toCanonical = (word: string): string =>
  word.replace(/^\[?([\da-f]*:[\da-f]*:[\da-f:]*)/, (whole, ip: string) =>
    whole.replace(ip, URL.parse(`http://[${ip}]`)?.hostname.slice(1, -1) ?? ip),
  )

function matches(service: ServiceModel, word: string): boolean {
  const { key, addresses, pool = "", layer2, bgp, routers = [], ports = [] } = service
  const [ip, port] = splitPort(word)
  if (port !== undefined) return addresses.includes(ip) && ports.some((one) => one.startsWith(`${port}/`))
  const texts = [key, ...addresses, pool, ...layer2, ...bgp, ...routers, ...ports]
  return listStates(service).includes(word) || texts.some((text) => text.toLowerCase().includes(word))
}

/** What each column sorts by. */
export const columns = {
  Namespace: ({ key }) => key,
  Name: ({ key }) => key.slice(key.indexOf("/") + 1),
  Address: ({ addresses }) => addresses.join(),
  Ports: ({ ports = [] }) => ports.join(),
  Pool: ({ pool = "" }) => pool,
  "Announced by": ({ problem, layer2, bgp }) => problem ?? (layer2.join() || `BGP ${bgp.length}`),
  Age: ({ createdMs = 0 }) => String(Number.MAX_SAFE_INTEGER - createdMs),
} as const satisfies Record<string, (service: ServiceModel) => string>

const collator = new Intl.Collator("en", { numeric: true })

/**
 * Returns the Services that match all words of the search. Unless `sort` names a column, those with exactly an address of the
 * search come first, and then those with a problem.
 */
export function selectServices(
  services: readonly ServiceModel[],
  search: string,
  sort: string,
): readonly ServiceModel[] {
  const words = search.toLowerCase().split(/\s+/).filter(Boolean).map(toCanonical)
  const found = services.filter((service) => words.every((word) => matches(service, word)))
  const [, read] = Object.entries(columns).find(([name]) => name === sort.replace(/^-/, "")) ?? []
  if (read !== undefined)
    return found.sort((a, b) => (sort.startsWith("-") ? -1 : 1) * collator.compare(read(a), read(b)))
  const rank = (one: ServiceModel) => 2 * Number(one.addresses.some((ip) => words.includes(ip))) + Number(isFaulty(one))
  return found.sort((a, b) => rank(b) - rank(a))
}
