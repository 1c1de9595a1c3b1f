import type { SourcedHistoryEntry } from "./merge.ts"

/** Follows which nodes were dead or cut off, by what the others have recorded. */
export class SilentNodes {
  /** For each node, those that get no response from it. */
  readonly #accusers = new Map<string, Set<string>>()
  /** The nodes whose addresses another one has taken, and which have shown no sign of life since. */
  readonly #replaced = new Set<string>()

  apply(entry: SourcedHistoryEntry): void {
    this.#replaced.delete(entry.by)
    if (entry.type === "node-silent")
      this.#accusers.set(entry.node, (this.#accusers.get(entry.node) ?? new Set<string>()).add(entry.by))
    else if (entry.type === "taken-over" && !this.isDown(entry.by)) this.#replaced.add(entry.from)
    else if (entry.type === "node-responds") this.#clear(entry.node)
    else if (entry.type === "handed-back") this.#clear(entry.to)
    else if (entry.type === "started") this.#clear(entry.by)
  }

  /** A node that is cut off misses all others, but they miss only that one. So the node that more nodes miss is at fault. */
  isDown(node: string): boolean {
    const accusers = this.#accusers.get(node)
    return accusers?.values().some((other) => (this.#accusers.get(other)?.size ?? 0) < accusers.size) ?? false
  }

  /** Lists the nodes whose own records may have ended without a last word. */
  list(): readonly string[] {
    return [...this.#replaced.union(new Set(this.#accusers.keys().filter((node) => this.isDown(node))))].sort()
  }

  /** The accusations by the node end too, or the others would seem down until it has probed each of them again. */
  #clear(node: string): void {
    this.#replaced.delete(node)
    this.#accusers.delete(node)
    for (const accusers of this.#accusers.values()) accusers.delete(node)
  }
}
