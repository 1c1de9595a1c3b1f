import { isDeepStrictEqual } from "node:util"
import { setOrDelete } from "../common/collections.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import type { ActorContext } from "./actor.ts"
import type { ActorRef } from "./reference.ts"

/*
 * Desired state by key. The owner keeps the state in a `ReplicatedMapSource` and sends every change to the actors that
 * need the state. Each of them applies these updates to its own copy, a `ReplicatedMapFollower`.
 * An update carries only the keys that changed. The full state is sent first, after a restart, and after a gap.
 *
 *   owner ── full v1 ── v1→v2 ── (v2→v3 is lost) ── v3→v4 ──►  replica
 *         ◄──────────────────── resync ──────────────────────
 *         ── full v4 ───────────────────────────────────────►
 */

/** A full or incremental update of an actor's desired state, for other actors that keep a copy. It can cross threads. */
export interface ReplicatedMapUpdate<MapWideSettings, Key, Value> {
  /** The actor that owns the desired state. When it restarts, it gets a new `uid` and its version numbers start over. */
  readonly owner: ActorRef<ReplicatedMapResyncRequest>
  /** The name of the replicated map, such as `routes`. One actor can own several maps. */
  readonly topic: string
  /** The version of the desired state that this incremental update applies to. Absent if the update is a full copy. */
  readonly baseVersion?: number
  readonly version: number
  /** The settings that apply to all entries. An incremental update omits them if they are unchanged. */
  readonly header?: MapWideSettings
  /** The map entries that changed, or all entries in a full update. An undefined value deletes the entry. */
  readonly entries: ReadonlyMap<Key, Value | undefined>
}

/** Asks the actor that owns a `ReplicatedMapSource` to resend the whole map, because an update was missed. */
export interface ReplicatedMapResyncRequest {
  readonly kind: "resync"
  readonly topic: string
}

/** A copy of an actor's desired state. The actor's supervisor keeps it, so that the state survives a restart of the actor. */
export interface DesiredStateSavedForActorRestart<MapWideSettings, Key, Value> {
  readonly header: MapWideSettings
  readonly entries: ReadonlyMap<Key, Value>
}

/** How often the owner of a replicated map sends its version number, so that actors with a copy notice a lost update. */
export const replicatedMapSyncCheckIntervalMs = 10_000

/**
 * A versioned key-value map that one actor owns and replicates to other actors with incremental updates. The `header` holds
 * settings that belong to no single key. Do not mutate the header or a value after setting it.
 */
export class ReplicatedMapSource<MapWideSettings, Key, Value> {
  readonly #origin: Pick<ReplicatedMapUpdate<MapWideSettings, Key, Value>, "owner" | "topic">
  #entries = new Map<Key, Value>()
  #changes = new Map<Key, Value | undefined>()
  #header: MapWideSettings | undefined
  #version = 0

  constructor(owner: ActorRef<ReplicatedMapResyncRequest>, topic: string) {
    this.#origin = { owner, topic }
  }

  get entries(): ReadonlyMap<Key, Value> {
    return this.#entries
  }

  /** The settings that apply to the whole map. Undefined until `commit` or `restore` is first called. */
  get header(): MapWideSettings | undefined {
    return this.#header
  }

  /** True once `commit` has created the first version of the desired state. */
  get isPublished(): boolean {
    return this.#version > 0
  }

  /**
   * Sets a key, or deletes it if `value` is undefined. Does nothing if the value is unchanged. Before the actor handles its next
   * message, it must call `commit` to turn the changes into an update.
   */
  set(key: Key, value: Value | undefined): void {
    if (isDeepStrictEqual(this.#entries.get(key), value)) return
    setOrDelete(this.#entries, key, value)
    this.#changes.set(key, value)
  }

  /**
   * Creates the next version of the desired state, and returns an update with the changes since the previous version. Returns
   * undefined if nothing has changed. The first update contains the whole state.
   */
  commit(header: MapWideSettings): ReplicatedMapUpdate<MapWideSettings, Key, Value> | undefined {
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

  /** Returns an update with a full copy of the desired state, or undefined if no desired state has been set yet. */
  fullUpdate(): ReplicatedMapUpdate<MapWideSettings, Key, Value> | undefined {
    if (this.#header === undefined) return undefined
    return { ...this.#origin, version: this.#version, header: this.#header, entries: new Map(this.#entries) }
  }

  /**
   * Returns an update that carries only the map's version number. Its recipients use the number to detect a missed update.
   * Returns undefined if the map has no version yet.
   */
  versionCheck(): ReplicatedMapUpdate<MapWideSettings, Key, Value> | undefined {
    if (!this.isPublished) return undefined
    return { ...this.#origin, baseVersion: this.#version, version: this.#version, entries: new Map() }
  }

  /** Restores the saved desired state after its actor restarts. Call this before `commit` creates the first update. */
  restore({ header, entries }: DesiredStateSavedForActorRestart<MapWideSettings, Key, Value>): void {
    this.#header = header
    this.#entries = new Map(entries)
  }
}

/** A copy of the desired state that another actor publishes. Applying that actor's updates keeps the copy current. */
export class ReplicatedMapFollower<MapWideSettings, Key, Value> {
  readonly #entries = new Map<Key, Value>()
  #header: MapWideSettings | undefined
  #ownerUid: number | undefined
  #version: number | undefined
  #isResyncing = false

  get entries(): ReadonlyMap<Key, Value> {
    return this.#entries
  }

  /** The settings that apply to all entries of the desired state. Undefined until the first full update arrives. */
  get header(): MapWideSettings | undefined {
    return this.#header
  }

  /**
   * Applies an update to this replica of the desired state, and returns the changed keys with their previous values.
   * Returns undefined and applies nothing in two cases:
   * - The update is the sender's periodic version check, which contains no changes.
   * - An earlier update was missed. This method then asks the sender for the full state.
   */
  apply(
    update: ReplicatedMapUpdate<MapWideSettings, Key, Value>,
    context: Pick<ActorContext<never>, "send">,
  ): ReadonlyMap<Key, Value | undefined> | undefined {
    const { owner, topic, baseVersion, version, header, entries } = update
    const isFull = baseVersion === undefined
    const isVersionCheck = baseVersion === version
    if (!isFull && (owner.uid !== this.#ownerUid || baseVersion !== this.#version)) {
      // An update was missed, so ask the sender for the full state. Repeat the request only when the sender's periodic version
      // check arrives, not on every update.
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

  /** Returns a copy of the desired state received from the owning actor, or undefined if no full update has arrived yet. */
  save(): DesiredStateSavedForActorRestart<MapWideSettings, Key, Value> | undefined {
    return this.#header === undefined ? undefined : { header: this.#header, entries: new Map(this.#entries) }
  }
}
