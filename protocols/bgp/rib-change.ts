interface PrefixGroup {
  readonly prefixes: readonly string[]
}

interface PrefixChange<Group extends PrefixGroup> {
  /** The new prefixes, grouped by their BGP path attributes. */
  readonly added: readonly Group[]
  /** The prefixes that were removed or whose path attributes changed. A changed prefix is also in `added`. */
  readonly removed: ReadonlySet<string>
}

/**
 * Compares two lists of BGP prefix groups in linear time, and returns the added and removed prefixes.
 * Returns undefined if two groups in one list have the same path attributes, or if a group in `after` is not sorted.
 */
export function diffRouteGroups<Group extends PrefixGroup>(
  before: readonly Group[],
  after: readonly Group[],
  getKey: (group: Group) => string,
): PrefixChange<Group> | undefined {
  const old = new Map(before.map((group) => [getKey(group), group]))
  const keys = new Set(after.map(getKey))
  // Return no diff if two groups of prefixes in the same list have the same BGP path attributes.
  // The diff pairs each old group with a new group by these attributes, so they must be unique.
  if (old.size < before.length || keys.size < after.length) return undefined
  const added: Group[] = []
  const removed = new Set<string>()
  for (const group of after) {
    const prefixes = diffSortedPrefixes(old.get(getKey(group))?.prefixes ?? [], group.prefixes, removed)
    // `prefixes` is undefined if this group's BGP prefixes are not sorted. A linear-time diff is then impossible.
    if (prefixes === undefined) return undefined
    if (prefixes.length > 0) added.push({ ...group, prefixes })
  }
  for (const [key, { prefixes }] of old) if (!keys.has(key)) for (const prefix of prefixes) removed.add(prefix)
  return { added, removed }
}

/** Returns the prefixes that are new in `after`, or undefined if `after` is not sorted. `before` must be sorted. */
function diffSortedPrefixes(
  before: readonly string[],
  after: readonly string[],
  /** Output: the prefixes that are missing from the new list are added to this set. */
  removed: Set<string>,
): string[] | undefined {
  const added: string[] = []
  let at = 0
  let last = ""
  for (const prefix of after) {
    let old = before[at]
    if (prefix !== old) {
      // Return no result if a prefix is out of order, because this single-pass comparison works only on sorted lists.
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
