import { type IpFamily, ipToNumber } from "./ip.ts"
import { getAddressBits, type Prefix, toEnclosingPrefix } from "./prefix.ts"

/** Aggregates prefixes into the fewest that cover exactly the same addresses. The result is sorted, IPv4 first. */
export function aggregatePrefixes(prefixes: Iterable<Prefix>): readonly Prefix[] {
  const byFamily: Record<IpFamily, Prefix[]> = { ipv4: [], ipv6: [] }
  for (const prefix of prefixes) byFamily[prefix.family].push(prefix)
  return [...mergePrefixes(byFamily.ipv4), ...mergePrefixes(byFamily.ipv6)]
}

function mergePrefixes(prefixes: readonly Prefix[]): Prefix[] {
  const numbered = prefixes.map((prefix) => ({ prefix, first: ipToNumber(prefix.address) }))
  numbered.sort((a, b) => (a.first === b.first ? a.prefix.length - b.prefix.length : a.first < b.first ? -1 : 1))
  const merged: { readonly prefix: Prefix; readonly first: bigint }[] = []
  for (let current of numbered) {
    const last = merged.at(-1)
    if (last !== undefined && current.first < last.first + countAddresses(last.prefix)) continue
    // Merge sibling prefixes into their parent, repeatedly.
    for (let before = merged.at(-1); before !== undefined && areSiblings(before, current); before = merged.at(-1)) {
      current = { prefix: toEnclosingPrefix(before.prefix.address, before.prefix.length - 1), first: before.first }
      merged.pop()
    }
    merged.push(current)
  }
  return merged.map(({ prefix }) => prefix)
}

type Numbered = { readonly prefix: Prefix; readonly first: bigint }

const countAddresses = ({ family, length }: Prefix): bigint => 1n << BigInt(getAddressBits(family) - length)

const areSiblings = (a: Numbered, b: Numbered): boolean =>
  a.prefix.length === b.prefix.length &&
  a.prefix.length > 0 &&
  a.first + countAddresses(a.prefix) === b.first &&
  a.first % (2n * countAddresses(a.prefix)) === 0n
