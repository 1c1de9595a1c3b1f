import { type JsonObject, isJsonObject, setField } from "../../../kubernetes/schema/json.ts"

/** A set of field paths, stored as a tree like `metadata.managedFields[].fieldsV1`. */
export class FieldSet {
  /** True if the path to this tree node is in the set. Longer paths can be in the set as well. */
  isMember = false
  /**
   * The subtrees by path element: `f:name` for a field, and `k:{"port":80}` (key) or `v:"text"` (value) for a list
   * item.
   */
  readonly children = new Map<string, FieldSet>()

  get isEmpty(): boolean {
    return !this.isMember && this.children.size === 0
  }

  insert(path: readonly string[]): void {
    const [step, ...rest] = path
    if (step === undefined) {
      this.isMember = true
      return
    }
    const next = this.children.get(step) ?? new FieldSet()
    this.children.set(step, next)
    next.insert(rest)
  }

  union(other: FieldSet): FieldSet {
    const result = new FieldSet()
    result.#add(this)
    result.#add(other)
    return result
  }

  #add(other: FieldSet): void {
    this.isMember ||= other.isMember
    for (const [step, child] of other.children) {
      const own = this.children.get(step) ?? new FieldSet()
      this.children.set(step, own)
      own.#add(child)
    }
  }

  /** Returns the members of this set that are not in `other`. */
  difference(other: FieldSet | undefined): FieldSet {
    const result = new FieldSet()
    result.isMember = this.isMember && other?.isMember !== true
    for (const [step, child] of this.children) {
      const rest = child.difference(other?.children.get(step))
      if (!rest.isEmpty) result.children.set(step, rest)
    }
    return result
  }

  intersection(other: FieldSet | undefined): FieldSet {
    const result = new FieldSet()
    if (other === undefined) return result
    result.isMember = this.isMember && other.isMember
    for (const [step, child] of this.children) {
      const both = child.intersection(other.children.get(step))
      if (!both.isEmpty) result.children.set(step, both)
    }
    return result
  }

  /** Returns a copy without the subtree at `path`. */
  without(path: readonly string[]): FieldSet {
    const [step, ...rest] = path
    const result = new FieldSet()
    if (step === undefined) return result
    result.#add(this)
    const left = this.children.get(step)?.without(rest)
    if (left === undefined) return result
    if (left.isEmpty) result.children.delete(step)
    else result.children.set(step, left)
    return result
  }

  *paths(prefix: readonly string[] = []): Generator<readonly string[]> {
    if (this.isMember && prefix.length > 0) yield prefix
    for (const [step, child] of this.children) yield* child.paths([...prefix, step])
  }

  toJson(): JsonObject {
    const result: JsonObject = {}
    if (this.isMember && this.children.size > 0) result["."] = {}
    for (const [step, child] of this.children) setField(result, step, child.toJson())
    return result
  }

  static fromJson(json: unknown, depth = 0): FieldSet {
    const result = new FieldSet()
    if (!isJsonObject(json) || depth > 64) return result
    const steps = Object.entries(json)
    if (depth > 0 && (steps.length === 0 || Object.hasOwn(json, "."))) result.isMember = true
    for (const [step, below] of steps) {
      if (step !== ".") result.children.set(step, FieldSet.fromJson(below, depth + 1))
    }
    return result
  }
}
