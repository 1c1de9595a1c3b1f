import { createPrefixTest, parseSearch, problemSearchTerm, type SearchWord } from "../../model/search.ts"
import type { PoolModel, ServiceModel } from "../../model/view-model.ts"

const isFaulty = ({ problem, fault }: ServiceModel): boolean => (problem ?? fault) !== undefined

function listStates({ addresses, problem, fault, layer2, bgp }: ServiceModel): readonly string[] {
  if (problem !== undefined) return [problemSearchTerm, addresses.length === 0 ? "pending" : "unannounced"]
  const faults = fault === undefined ? [] : [problemSearchTerm, fault.severity === "bad" ? "broken" : "warning"]
  return [...faults, layer2.length + bgp.length > 0 ? "announced" : "unknown", ...(bgp.length > 0 ? ["bgp"] : [])]
}

/** These words mean a state. As a part of a text, `announced` would also find what is "not announced". */
const states = ["pending", "unannounced", "broken", "warning", "announced", "unknown", "bgp"]

function matches(service: ServiceModel, { text: word, port }: SearchWord, pools: ReadonlyMap<string, string>): boolean {
  const { key, addresses, pool = "", requestedPool = "", layer2, bgp, routers = [], ports, problem = "" } = service
  // The past has no ports.
  if (port !== undefined) return addresses.includes(word) && ports?.some((one) => one.startsWith(`${port}/`)) !== false
  const isInPrefix = createPrefixTest(word)
  if (isInPrefix !== undefined) return addresses.some(isInPrefix)
  const names = [key, ...addresses, pool, requestedPool, ...addresses.flatMap((ip) => pools.get(ip) ?? [])]
  const said = states.includes(word) ? [] : [problem]
  const texts = [...names, ...layer2, ...bgp, ...routers, ...(ports ?? []), ...said]
  return listStates(service).includes(word) || texts.some((text) => text.toLowerCase().includes(word))
}

/** Returns true if a search of several words stands as it is in what the Service's row says. */
function hasPhrase({ problem, fault, bgp, addresses }: ServiceModel, words: readonly SearchWord[]): boolean {
  const phrase = words.flatMap(({ text }) => (text === problemSearchTerm ? [] : text)).join(" ")
  const row = [
    problem,
    problem && addresses.length > 0 && "not announced",
    fault?.text,
    bgp.length > 0 && `bgp from ${bgp.length} nodes`,
  ]
  return phrase.includes(" ") && row.some((text) => text && text.toLowerCase().includes(phrase))
}

/** Adds the term for problems to a search, or removes it. */
export function toggleProblems(search: string): string {
  const words = search.split(/\s+/).filter(Boolean)
  const others = words.filter((word) => word !== problemSearchTerm)
  return (others.length < words.length ? others : [...others, problemSearchTerm]).join(" ")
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
  pools: readonly PoolModel[] = [],
): readonly ServiceModel[] {
  const words = parseSearch(search)
  const taken =
    words.length === 0
      ? []
      : pools.flatMap(({ name, ranges }) => ranges.flatMap((range) => range.taken.map(({ ip }) => [ip, name] as const)))
  const byAddress = new Map(taken)
  const needsFault = words.some(({ text }) => text === problemSearchTerm)
  const found = services.filter(
    (one) =>
      words.every((word) => matches(one, word, byAddress)) || (hasPhrase(one, words) && (!needsFault || isFaulty(one))),
  )
  const [, read] = Object.entries(columns).find(([name]) => name === sort.replace(/^-/, "")) ?? []
  if (read !== undefined)
    return found.sort((a, b) => (sort.startsWith("-") ? -1 : 1) * collator.compare(read(a), read(b)))
  const rank = (one: ServiceModel) =>
    2 * Number(words.some(({ text }) => one.addresses.includes(text))) + Number(isFaulty(one))
  return found.sort((a, b) => rank(b) - rank(a))
}
