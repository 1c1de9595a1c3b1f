import type { AddressRange } from "../protocols/ip-range.ts"

/** Both families on one line of numbers. The end is exclusive. */
const toSpan = ({ family, first, last }: AddressRange): readonly [bigint, bigint] => {
  const offset = family === "ipv4" ? 0n : 1n << 32n
  return [first + offset, last + offset + 1n]
}

const compare = <T>(a: T, b: T): number => (a < b ? -1 : a > b ? 1 : 0)

export const isOverlap = (a: AddressRange, b: AddressRange | undefined): boolean =>
  a.family === b?.family && a.first <= b.last && b.first <= a.last

/** Returns the ranges that overlap an earlier one, in order. It sorts once, and then visits each stretch of addresses once. */
export function findOverlapping<Range extends AddressRange>(ranges: readonly Range[]): readonly Range[] {
  const sorted = ranges.toSorted((a, b) => compare(a.family, b.family) || compare(a.first, b.first))
  if (!sorted.some((range, i) => isOverlap(range, sorted[i + 1]))) return []

  const bounds = ranges.flatMap(toSpan).sort(compare)
  // Equal bounds share the last index. Stretch `i` lies between the bounds `i` and `i + 1`.
  const indexes = new Map(bounds.map((bound, index) => [bound.toString(16), index]))
  // A free stretch points to itself, and a taken one to a later stretch (union-find).
  const next = bounds.map((_, index) => index)
  function findFree(from: number): number {
    let at = from
    for (let after = next[at] ?? at; after !== at; after = next[at] ?? at) {
      const further = next[after] ?? after
      next[at] = further
      at = further
    }
    return at
  }
  return ranges.filter((range) => {
    const [start = 0, end = 0] = toSpan(range).map((bound) => indexes.get(bound.toString(16)))
    let claimed = 0
    for (let at = findFree(start); at < end; at = findFree(at)) {
      next[at] = at + 1
      claimed++
    }
    return claimed < end - start
  })
}
