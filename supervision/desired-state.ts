import { isDeepStrictEqual } from "node:util"
import { setOrDelete } from "../common/collections.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import type { ActorContext } from "./actor.ts"
import type { ActorRef } from "./reference.ts"

/*
 * Replicates a map of desired state, such as the BGP routes to advertise, from one actor to others.
 * The owner keeps the map in a `VersionedMapPublisher`. Each other actor keeps a copy in a `VersionedMapReplica`.
 *
 * An update carries a version number and only the keys that changed. The full map is sent first, and after a restart. A
 * follower that notices a gap in the version numbers asks for the full map again.
 */

/**
 * A message with the changes to a map, such as the BGP routes, from the actor that owns the map to actors that keep a
 * copy. It may also hold the whole map, and it can cross threads.
 */
export interface VersionedMapUpdate<Settings, Key, Value> {
  /** The actor that owns the desired state. When it restarts, it gets a new `uid` and its version numbers start over. */
  readonly owner: ActorRef<VersionedMapResyncRequest>
  /** The name of the map that this update applies to, such as `bgp-routes`. One actor can own several maps. */
  readonly topic: string
  /** The version of the desired state that this incremental update applies to. Absent if the update is a full copy. */
  readonly baseVersion?: number
  readonly version: number
  /**
   * Settings that are sent along with the map but belong to no single key, such as the BGP peers for a map of routes.
   * Absent if the update carries only changes and these settings have not changed.
   */
  readonly header?: Settings
  /** The map entries that changed, or all entries in a full update. An undefined value deletes the entry. */
  readonly entries: ReadonlyMap<Key, Value | undefined>
}

/** Asks the actor that owns a `VersionedMapPublisher` to resend the whole map, because an update was missed. */
export interface VersionedMapResyncRequest {
  readonly kind: "resync"
  readonly topic: string
}

/** A copy of an actor's desired state. The actor's supervisor keeps it, so that the state survives a restart of the actor. */
export interface VersionedMapSnapshot<Settings, Key, Value> {
  readonly header: Settings
  readonly entries: ReadonlyMap<Key, Value>
}

/** How often the owner of a replicated map sends its version number, so that actors with a copy notice a lost update. */
export const versionedMapSyncCheckIntervalMs = 10_000

/**
 * A versioned key-value map that one actor owns and replicates to other actors with incremental updates. The `header` holds
 * settings that belong to no single key. Do not mutate the header or a value after setting it.
 */
export class VersionedMapPublisher<Settings, Key, Value> {
  readonly #origin: Pick<VersionedMapUpdate<Settings, Key, Value>, "owner" | "topic">
  #entries = new Map<Key, Value>()
  #changes = new Map<Key, Value | undefined>()
  #header: Settings | undefined
  #version = 0

  constructor(owner: ActorRef<VersionedMapResyncRequest>, topic: string) {
    this.#origin = { owner, topic }
  }

  get entries(): ReadonlyMap<Key, Value> {
    return this.#entries
  }

  /**
   * The settings that are sent along with this map's entries, such as the BGP peers for a map of routes.
   * Undefined until the map is first committed or restored.
   */
  get header(): Settings | undefined {
    return this.#header
  }

  /** True once this map has produced its first update for the actors that keep a copy. */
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
  commit(header: Settings): VersionedMapUpdate<Settings, Key, Value> | undefined {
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

  /** Returns an update that contains the whole desired state, or undefined if that state is not initialized yet. */
  fullUpdate(): VersionedMapUpdate<Settings, Key, Value> | undefined {
    if (this.#header === undefined) return undefined
    return { ...this.#origin, version: this.#version, header: this.#header, entries: new Map(this.#entries) }
  }

  /**
   * Returns an update that carries only the map's version number. Its recipients use the number to detect a missed update.
   * Returns undefined if the map has no version yet.
   */
  versionCheck(): VersionedMapUpdate<Settings, Key, Value> | undefined {
    if (!this.isPublished) return undefined
    return { ...this.#origin, baseVersion: this.#version, version: this.#version, entries: new Map() }
  }

  /**
   * Refills this map from a saved copy after the actor that owns the map restarts. Call it before any update is sent.
   */
  restore({ header, entries }: VersionedMapSnapshot<Settings, Key, Value>): void {
    this.#header = header
    this.#entries = new Map(entries)
  }
}

/** A copy of the desired state that another actor publishes. Applying that actor's updates keeps the copy current. */
export class VersionedMapReplica<Settings, Key, Value> {
  readonly #entries = new Map<Key, Value>()
  #header: Settings | undefined
  #ownerUid: number | undefined
  #version: number | undefined
  #isResyncing = false

  get entries(): ReadonlyMap<Key, Value> {
    return this.#entries
  }

  /**
   * The settings that apply to the whole desired state, such as the BGP peers for a set of routes.
   * Undefined until the first full update arrives.
   */
  get header(): Settings | undefined {
    return this.#header
  }

  /**
   * Applies an update to this copy of another actor's map, and returns the changed keys with their previous values.
   * Returns undefined if the update carries only a version number, or if an earlier update was missed.
   */
  apply(
    update: VersionedMapUpdate<Settings, Key, Value>,
    context: Pick<ActorContext<never>, "send">,
  ): ReadonlyMap<Key, Value | undefined> | undefined {
    const { owner, topic, baseVersion, version, header, entries } = update
    const isFull = baseVersion === undefined
    const isVersionCheck = baseVersion === version
    if (!isFull && (owner.uid !== this.#ownerUid || baseVersion !== this.#version)) {
      // An update was missed, so ask the map's owner for the whole map.
      // While waiting, ask again only when the owner sends its version number, which it does every 10 seconds.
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

  /**
   * Returns a backup of the desired state, so that the actor that publishes the state can recover after a restart.
   * Returns undefined until the first full update arrives.
   */
  save(): VersionedMapSnapshot<Settings, Key, Value> | undefined {
    return this.#header === undefined ? undefined : { header: this.#header, entries: new Map(this.#entries) }
  }
}
