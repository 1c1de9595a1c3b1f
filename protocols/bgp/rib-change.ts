/** The fields of a route group that the comparison reads. */
interface Group {
  readonly prefixes: readonly string[]
}

interface Change<G extends Group> {
  /** The groups with new prefixes, each reduced to those prefixes. */
  readonly added: readonly G[]
  /** Prefixes that have left their group. They may be in another one now. */
  readonly removed: ReadonlySet<string>
}

/**
 * Compares two sets of groups in one linear pass. Returns undefined unless the keys are distinct and the prefixes
 * sorted.
 */
export function diffRouteGroups<G extends Group>(
  before: readonly G[],
  after: readonly G[],
  getKey: (group: G) => string,
): Change<G> | undefined {
  const old = new Map(before.map((group) => [getKey(group), group]))
  const keys = new Set(after.map(getKey))
  if (old.size < before.length || keys.size < after.length) return undefined
  const added: G[] = []
  const removed = new Set<string>()
  for (const group of after) {
    const prefixes = diffSortedPrefixes(old.get(getKey(group))?.prefixes ?? [], group.prefixes, removed)
    if (prefixes === undefined) return undefined
    if (prefixes.length > 0) added.push({ ...group, prefixes })
  }
  for (const [key, { prefixes }] of old) if (!keys.has(key)) for (const prefix of prefixes) removed.add(prefix)
  return { added, removed }
}

/** Returns the added prefixes and collects the removed ones in `removed`. Returns undefined if `after` is not sorted. */
function diffSortedPrefixes(
  before: readonly string[],
  after: readonly string[],
  removed: Set<string>,
): string[] | undefined {
  const added: string[] = []
  let at = 0
  let last = ""
  for (const prefix of after) {
    let old = before[at]
    // An unchanged prefix needs no order check.
    if (prefix !== old) {
      if (prefix <= last) return undefined
      while (old !== undefined && old < prefix) {
        removed.add(old)
        old = before[++at]
      }
    }
    if (prefix === old) at++
    else added.push(prefix)
    last = prefix
  }
  for (; at < before.length; at++) removed.add(before[at] ?? "")
  return added
}
