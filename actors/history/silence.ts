import type { SourcedHistoryEntry } from "./merge.ts"

const nobody: ReadonlySet<string> = new Set()

/** Follows which nodes were dead or cut off, by what the others have recorded. */
export class SilentNodes {
  /** For each node, those that get no response from it. */
  readonly #accusers = new Map<string, Set<string>>()
  /** The nodes whose addresses another one has taken, and which have shown no sign of life since. */
  readonly #replaced = new Set<string>()
  /** A node without its link misses everyone. With two nodes, only this tells which of them is at fault. */
  readonly #unplugged = new Set<string>()

  apply(entry: SourcedHistoryEntry): void {
    this.#replaced.delete(entry.by)
    if (entry.type === "link-down") this.#unplugged.add(entry.by)
    else if (entry.type === "node-silent")
      this.#accusers.set(entry.node, (this.#accusers.get(entry.node) ?? new Set<string>()).add(entry.by))
    else if (entry.type === "taken-over" && !this.isDown(entry.by)) this.#replaced.add(entry.from)
    else if (entry.type === "node-responds") this.#clear(entry.node)
    else if (entry.type === "handed-back") this.#clear(entry.to)
    else if (entry.type === "started" || entry.type === "link-up") {
      this.#unplugged.delete(entry.by)
      this.#clear(entry.by)
    }
  }

  /** A node that is cut off misses all others, but they miss only that one. So the node that more nodes miss is at fault. */
  isDown(node: string): boolean {
    const accusers = this.#getAccusers(node)
    return accusers.values().some((other) => this.#getAccusers(other).size < accusers.size)
  }

  /** Lists the nodes that are down, and have recorded the loss of their link. */
  listCutOff(): readonly string[] {
    return [...this.#unplugged].filter((node) => this.isDown(node))
  }

  isUnplugged(node: string): boolean {
    return this.#unplugged.has(node)
  }

  isReplaced(node: string): boolean {
    return this.#replaced.has(node)
  }

  #getAccusers(node: string): ReadonlySet<string> {
    const all = this.#accusers.get(node) ?? nobody
    return all.isDisjointFrom(this.#unplugged) ? all : all.difference(this.#unplugged)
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
