import { memoize } from "../common/collections.ts"
import type { LabelSelector } from "./objects.ts"
import { matchesSelector } from "./selector.ts"

interface Labeled {
  readonly labels: Readonly<Record<string, string>>
}

/** The positions of the objects by a label's key and value. A key is added when a selector first names it. */
const getIndex = memoize((all: readonly Labeled[]) => {
  const byKey = new Map<string, ReadonlyMap<string | undefined, readonly number[]>>()
  return (key: string) => byKey.getOrInsertComputed(key, () => Map.groupBy(all.keys(), (at) => all[at]?.labels[key]))
})

const findPositions = (all: readonly Labeled[], key: string, values: readonly string[]) =>
  values.map((value) => getIndex(all)(key).get(value) ?? [])

/** Returns the positions of the objects that meet the narrowest term that names values. Without such a term, that is all. */
function listCandidates(all: readonly Labeled[], selector: LabelSelector): Iterable<number> {
  const { matchLabels, matchExpressions } = selector
  const terms = [
    ...Object.entries(matchLabels ?? {}).map(([key, value]) => findPositions(all, key, [value])),
    ...(matchExpressions ?? [])
      .filter(({ operator }) => operator === "In")
      .map(({ key, values = [] }) => findPositions(all, key, values)),
  ]
  const count = (lists: readonly (readonly number[])[]) => lists.reduce((sum, { length }) => sum + length, 0)
  return terms.sort((a, b) => count(a) - count(b))[0]?.flat() ?? all.keys()
}

/** Returns the objects that any selector matches, in their order. All calls with the same list share one index. */
export function selectByLabels<T extends Labeled>(
  all: readonly T[],
  selectors: readonly LabelSelector[],
): readonly T[] {
  const matching = new Set<number>()
  for (const selector of selectors)
    for (const at of listCandidates(all, selector))
      if (matchesSelector(selector, all[at]?.labels ?? {})) matching.add(at)
  return [...matching].sort((a, b) => a - b).flatMap((at) => all[at] ?? [])
}
