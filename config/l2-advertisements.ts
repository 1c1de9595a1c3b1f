import { isDeepStrictEqual } from "node:util"
import { lowerBound } from "../common/collections.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import {
  checkDuplicates,
  checkDuplicateSelectors,
  parseServiceSelectors,
  selectNodes,
  selectPools,
} from "./advertisements.ts"
import { parseElectionPolicy } from "./election-policy.ts"
import type { L2AdvertisementSpec, ParsedNode, ParsedResource } from "./objects.ts"
import { type AddError, collectErrors, type ValidationError } from "./validation-error.ts"
import { formatSelector } from "./go-text.ts"
import type { ParsedPool } from "./pools.ts"
import { canonicalizeSelector, matchesSelector, validateSelector } from "./selector.ts"
import type { L2Advertisement } from "./snapshot.ts"
import { getIpFamily, type Ip, ipToNumber } from "../protocols/ip.ts"

type L2AdvertisementResource = ParsedResource<L2AdvertisementSpec>

/** Returns the valid L2Advertisements by pool name. Adds the validation errors of invalid ones to `errors`. */
export function parseL2Advertisements(
  objects: readonly L2AdvertisementResource[],
  pools: ReadonlyMap<string, ParsedPool>,
  nodes: readonly ParsedNode[],
  errors: ValidationError[],
): ReadonlyMap<string, readonly L2Advertisement[]> {
  const attached = new Map<string, L2Advertisement[]>([...pools.keys()].map((name) => [name, []]))
  const findNodeAddresses = createAddressFinder(objects.length > 0 ? nodes : [])
  for (const resource of objects) {
    const { addError, isValid } = collectErrors(errors, "L2Advertisement", resource.name)
    const advertisement = readAdvertisement(resource, nodes, addError)
    const targets = selectPools(resource.spec, pools, addError)
    if (!isValid()) continue
    const nodeAddresses = new Map(targets.flatMap(findNodeAddresses))
    for (const { name } of targets) {
      const present = attached.get(name)
      if (present !== undefined && !present.some((other) => isEquivalent(other, advertisement)))
        present.push(nodeAddresses.size > 0 ? { ...advertisement, nodeAddresses } : advertisement)
    }
  }
  return attached
}

function createAddressFinder(nodes: readonly ParsedNode[]) {
  const addresses = nodes.flatMap(({ name, internalIPs }) =>
    internalIPs.map((ip) => ({ ip, number: ipToNumber(ip), node: name })),
  )
  // The node's name comes second, so that all speakers choose the same Node if two Nodes have the same internal IP address.
  addresses.sort((a, b) => ((a.number === b.number ? a.node < b.node : a.number < b.number) ? -1 : 1))
  const numbers = addresses.map(({ number }) => number)
  return ({ entries }: ParsedPool): readonly (readonly [Ip, string])[] =>
    entries.flatMap(({ family, first, last }) =>
      addresses
        .slice(lowerBound(numbers, first), lowerBound(numbers, last + 1n))
        .flatMap(({ ip, node }) => (getIpFamily(ip) === family ? [[ip, node] as const] : [])),
    )
}

function readAdvertisement(
  { name, spec, annotations = {} }: L2AdvertisementResource,
  nodes: readonly ParsedNode[],
  addError: AddError,
): L2Advertisement {
  checkDuplicates("ipAddressPools", "ipAddressPools", spec.ipAddressPools ?? [], addError)
  checkDuplicateSelectors(spec, addError)
  const eligible = selectNodes(name, spec, nodes, addError)
  const serviceSelectors = parseServiceSelectors(name, spec, addError)
  const interfaces = spec.interfaces ?? []
  return omitUndefined({
    name,
    nodes: eligible,
    interfaces: interfaces.length === 0 ? "all" : interfaces,
    serviceSelectors,
    scores: readScores(
      name,
      spec,
      nodes.filter((node) => eligible.has(node.name)),
      addError,
    ),
    election: parseElectionPolicy(annotations, addError),
  })
}

/**
 * Returns each node's preference score: the sum of the weights of the L2Advertisement's preferred node selectors that match it.
 */
function readScores(name: string, spec: L2AdvertisementSpec, nodes: readonly ParsedNode[], addError: AddError) {
  const scores = new Map<string, number>()
  for (const { weight, preference } of spec.preferredNodeSelectors ?? []) {
    const error = validateSelector(preference)
    if (error !== undefined) {
      const inner = `${error}\ninvalid preferred node selector ${formatSelector(preference)}`
      addError("preferredNodeSelectors", `${inner}\nfailed to parse preferred node selectors for ${name}`)
    }
    for (const node of nodes)
      if (weight !== 0 && matchesSelector(preference, node.labels))
        scores.set(node.name, (scores.get(node.name) ?? 0) + weight)
  }
  return scores
}

/** Returns true if two L2Advertisements differ only by name, so that one of them can be ignored. */
function isEquivalent(a: L2Advertisement, b: L2Advertisement): boolean {
  // Never treat an L2Advertisement as a duplicate if its `preferredNodeSelectors` give weights to nodes.
  // The layer 2 election adds up a node's weights from all L2Advertisements, so ignoring one could change the winner.
  return a.scores.size === 0 && isDeepStrictEqual(toComparable(a), toComparable(b))
}

/** Leaves out `nodeAddresses` too, which follows from the pools and is added later. */
const toComparable = ({ name: _name, nodeAddresses: _addresses, ...fields }: L2Advertisement) => ({
  ...fields,
  interfaces: fields.interfaces === "all" ? "all" : new Set(fields.interfaces),
  // As text, an empty selector equals no selector. Both select every Service.
  serviceSelectors: fields.serviceSelectors.map(canonicalizeSelector).join("\n"),
})
