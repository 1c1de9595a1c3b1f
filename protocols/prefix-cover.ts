import { type Family, ipToNumber } from "./ip.ts"
import { getAddressBits, type Prefix, toEnclosingPrefix } from "./prefix.ts"

/** Aggregates prefixes into the fewest that cover exactly the same addresses. The result is sorted, IPv4 first. */
export function aggregatePrefixes(prefixes: Iterable<Prefix>): readonly Prefix[] {
  const byFamily: Record<Family, Prefix[]> = { ipv4: [], ipv6: [] }
  for (const prefix of prefixes) byFamily[prefix.family].push(prefix)
  return [...mergePrefixes(byFamily.ipv4), ...mergePrefixes(byFamily.ipv6)]
}

function mergePrefixes(prefixes: readonly Prefix[]): Prefix[] {
  const numbered = prefixes.map((prefix) => ({ prefix, first: ipToNumber(prefix.address) }))
  numbered.sort((a, b) => (a.first === b.first ? a.prefix.length - b.prefix.length : a.first < b.first ? -1 : 1))
  const done: { readonly prefix: Prefix; readonly first: bigint }[] = []
  for (let one of numbered) {
    const last = done.at(-1)
    if (last !== undefined && one.first < last.first + size(last.prefix)) continue
    // Merge sibling prefixes into their parent, repeatedly.
    for (let before = done.at(-1); before !== undefined && areSiblings(before, one); before = done.at(-1)) {
      one = { prefix: toEnclosingPrefix(before.prefix.address, before.prefix.length - 1), first: before.first }
      done.pop()
    }
    done.push(one)
  }
  return done.map(({ prefix }) => prefix)
}

type Numbered = { readonly prefix: Prefix; readonly first: bigint }

const size = ({ family, length }: Prefix): bigint => 1n << BigInt(getAddressBits(family) - length)

const areSiblings = (a: Numbered, b: Numbered): boolean =>
  a.prefix.length === b.prefix.length &&
  a.prefix.length > 0 &&
  a.first + size(a.prefix) === b.first &&
  a.first % (2n * size(a.prefix)) === 0n
