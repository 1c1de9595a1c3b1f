interface PrefixesWithSameAttributes {
  readonly prefixes: readonly string[]
}

interface AddedAndRemovedPrefixes<Group extends PrefixesWithSameAttributes> {
  /** The new prefixes, grouped by their BGP path attributes. */
  readonly added: readonly Group[]
  /** The prefixes that were removed or whose path attributes changed. A changed prefix is also in `added`. */
  readonly removed: ReadonlySet<string>
}

/**
 * Compares two lists of prefix groups in linear time, and returns the added and removed prefixes. The prefixes in a group share
 * their BGP path attributes. Returns undefined if two groups in one list have the same attributes, or if the prefixes of a group
 * in `after` are not sorted.
 */
export function diffPrefixesGroupedByPathAttributes<Group extends PrefixesWithSameAttributes>(
  before: readonly Group[],
  after: readonly Group[],
  getPathAttributesKey: (group: Group) => string,
): AddedAndRemovedPrefixes<Group> | undefined {
  const old = new Map(before.map((group) => [getPathAttributesKey(group), group]))
  const keys = new Set(after.map(getPathAttributesKey))
  if (old.size < before.length || keys.size < after.length) return undefined
  const added: Group[] = []
  const removed = new Set<string>()
  for (const group of after) {
    const prefixes = diffSortedPrefixes(old.get(getPathAttributesKey(group))?.prefixes ?? [], group.prefixes, removed)
    if (prefixes === undefined) return undefined
    if (prefixes.length > 0) added.push({ ...group, prefixes })
  }
  for (const [key, { prefixes }] of old) if (!keys.has(key)) for (const prefix of prefixes) removed.add(prefix)
  return { added, removed }
}

/**
 * Compares two sorted prefix lists. Returns the prefixes that are only in `after`, and adds those that are only in `before` to
 * `removed`. Returns undefined if `after` is not sorted.
 */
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
    if (prefix !== old) {
      // Give up if the new list of prefixes is not sorted.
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
