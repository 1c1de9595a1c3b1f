import { isDeepStrictEqual } from "node:util"
import { setOrDelete } from "../common/collections.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import type { Context } from "./actor.ts"
import type { ActorRef } from "./reference.ts"

/*
 * Desired state by key. The owner keeps a `DesiredState` and sends its updates; each recipient applies them to a `DesiredStateReplica`.
 * An update carries only the keys that changed. The full state is sent first, after a restart, and after a gap.
 *
 *   owner ── full v1 ── v1→v2 ── (v2→v3 is lost) ── v3→v4 ──►  replica
 *         ◄──────────────────── resync ──────────────────────
 *         ── full v4 ───────────────────────────────────────►
 */

/** One update of a desired state. It is plain data, so it can cross threads. */
export interface StateUpdate<Header, Key, Value> {
  /** The incarnation of the actor that owns the state. Versions of different incarnations are unrelated. */
  readonly owner: ActorRef<ResyncRequest>
  /** The name of the desired state, which distinguishes it from others of the same owner. */
  readonly topic: string
  /** The version that this update applies to. Absent if the update is the full state. */
  readonly baseVersion?: number
  readonly version: number
  /** The part of the state that belongs to no key. Absent if it is unchanged. */
  readonly header?: Header
  /** The new value of each changed key. An undefined value deletes the key. */
  readonly entries: ReadonlyMap<Key, Value | undefined>
}

/** Requests the full state of a topic from its owner. */
export interface ResyncRequest {
  readonly kind: "resync"
  readonly topic: string
}

/** A copy of a desired state, which a supervisor keeps for the next incarnation of the owner. */
export interface SavedDesiredState<Header, Key, Value> {
  readonly header: Header
  readonly entries: ReadonlyMap<Key, Value>
}

/** How often an owner sends `versionCheck()`. A lost update that no other update follows is repaired within this time. */
export const versionCheckIntervalMs = 10_000

/** A desired state, as kept by its owner. Headers and values must not be mutated after they are set. */
export class DesiredState<Header, Key, Value> {
  readonly #origin: Pick<StateUpdate<Header, Key, Value>, "owner" | "topic">
  #entries = new Map<Key, Value>()
  #changes = new Map<Key, Value | undefined>()
  #header: Header | undefined
  #version = 0

  constructor(owner: ActorRef<ResyncRequest>, topic: string) {
    this.#origin = { owner, topic }
  }

  get entries(): ReadonlyMap<Key, Value> {
    return this.#entries
  }

  /** The part of the state that belongs to no key. Undefined before the first `commit` or `restore`. */
  get header(): Header | undefined {
    return this.#header
  }

  /** True after the first `commit`. */
  get isPublished(): boolean {
    return this.#version > 0
  }

  /** Sets a key, or deletes it if `value` is undefined. An equal value is no change. Call `commit` in the same message. */
  set(key: Key, value: Value | undefined): void {
    if (isDeepStrictEqual(this.#entries.get(key), value)) return
    setOrDelete(this.#entries, key, value)
    this.#changes.set(key, value)
  }

  /** Returns the update for all changes since the last commit, or undefined if there are none. The first update is full. */
  commit(header: Header): StateUpdate<Header, Key, Value> | undefined {
    const entries = this.#changes
    const hasNewHeader = !isDeepStrictEqual(header, this.#header)
    if (this.isPublished && !hasNewHeader && entries.size === 0) return undefined
    if (hasNewHeader) this.#header = header
    this.#changes = new Map()
    const baseVersion = this.#version++
    if (baseVersion === 0) return this.fullUpdate()
    return omitUndefined({
      ...this.#origin,
      baseVersion,
      version: this.#version,
      header: hasNewHeader ? header : undefined,
      entries,
    })
  }

  /** Returns the full state, or undefined if there is none yet. */
  fullUpdate(): StateUpdate<Header, Key, Value> | undefined {
    if (this.#header === undefined) return undefined
    return { ...this.#origin, version: this.#version, header: this.#header, entries: new Map(this.#entries) }
  }

  /** Returns an empty update, by which a replica notices that it is behind. Undefined before the first `commit`. */
  versionCheck(): StateUpdate<Header, Key, Value> | undefined {
    if (!this.isPublished) return undefined
    return { ...this.#origin, baseVersion: this.#version, version: this.#version, entries: new Map() }
  }

  /** Adopts the state of the previous incarnation. Call it before the first `commit`. */
  restore({ header, entries }: SavedDesiredState<Header, Key, Value>): void {
    this.#header = header
    this.#entries = new Map(entries)
  }
}

/** A recipient's copy of a desired state. */
export class DesiredStateReplica<Header, Key, Value> {
  readonly #entries = new Map<Key, Value>()
  #header: Header | undefined
  #ownerUid: number | undefined
  #version: number | undefined
  #isResyncing = false

  get entries(): ReadonlyMap<Key, Value> {
    return this.#entries
  }

  /** The part of the state that belongs to no key. Undefined before the first full update. */
  get header(): Header | undefined {
    return this.#header
  }

  /**
   * Applies an update and returns the keys that changed, each with its previous value. Returns undefined if the update
   * only checks the version, or if an earlier one was missed. In the latter case, the replica keeps its state and
   * requests the full state from the owner.
   */
  apply(
    update: StateUpdate<Header, Key, Value>,
    context: Pick<Context<never>, "send">,
  ): ReadonlyMap<Key, Value | undefined> | undefined {
    const { owner, topic, baseVersion, version, header, entries } = update
    const isFull = baseVersion === undefined
    const isVersionCheck = baseVersion === version
    if (!isFull && (owner.uid !== this.#ownerUid || baseVersion !== this.#version)) {
      // One request covers all updates in flight. If it is lost too, the next version check repeats it.
      if (!this.#isResyncing || isVersionCheck) context.send(owner, { kind: "resync", topic })
      this.#isResyncing = true
      return undefined
    }
    if (isVersionCheck) return undefined
    this.#isResyncing = false
    this.#ownerUid = owner.uid
    this.#version = version
    this.#header = header ?? this.#header
    const previous = new Map<Key, Value | undefined>()
    for (const key of isFull ? new Set([...this.#entries.keys(), ...entries.keys()]) : entries.keys()) {
      if (isFull && isDeepStrictEqual(this.#entries.get(key), entries.get(key))) continue
      previous.set(key, this.#entries.get(key))
      setOrDelete(this.#entries, key, entries.get(key))
    }
    return previous
  }

  /** Returns a copy of the state, or undefined before the first full update. */
  save(): SavedDesiredState<Header, Key, Value> | undefined {
    return this.#header === undefined ? undefined : { header: this.#header, entries: new Map(this.#entries) }
  }
}
