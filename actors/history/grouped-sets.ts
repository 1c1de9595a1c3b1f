export interface GroupChange {
  readonly group: string
  readonly added: readonly string[]
  readonly removed: readonly string[]
  /** Why `removed` has ended, if that is known. */
  readonly reason?: string
}

/** Named sets of addresses or prefixes. An empty one does not exist. */
export class GroupedSets {
  readonly #groups = new Map<string, Set<string>>()

  get groups(): ReadonlyMap<string, ReadonlySet<string>> {
    return this.#groups
  }

  get size(): number {
    return this.#groups.values().reduce((sum, { size }) => sum + size, 0)
  }

  /** Returns the part of the change that was news. */
  apply(change: GroupChange): GroupChange {
    const items = this.#groups.getOrInsertComputed(change.group, () => new Set())
    const removed = change.removed.filter((item) => items.delete(item))
    const added = change.added.filter((item) => !items.has(item) && items.add(item))
    if (items.size === 0) this.#groups.delete(change.group)
    return { ...change, added, removed }
  }

  /** Returns the change after which the group has exactly these items. */
  diff(group: string, items: Iterable<string>): GroupChange {
    const [before, after] = [this.#groups.get(group) ?? new Set<string>(), new Set(items)]
    return { group, added: [...after.difference(before)], removed: [...before.difference(after)] }
  }

  /** Returns the changes that build these sets from nothing. */
  list(): readonly GroupChange[] {
    return Array.from(this.#groups, ([group, items]) => ({ group, added: [...items], removed: [] }))
  }

  clear(): void {
    this.#groups.clear()
  }
}
