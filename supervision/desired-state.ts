import { isDeepStrictEqual } from "node:util"
import { setOrDelete } from "../common/collections.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import type { ActorContext } from "./actor.ts"
import type { ActorRef } from "./reference.ts"

/*
 * Copies a map, such as the BGP routes to advertise, from one actor to other actors.
 * After the first full copy, only the changes are sent. A recipient that misses an update asks for a full copy:
 *
 *   owner ── full v1 ── v1→v2 ── (v2→v3 is lost) ── v3→v4 ──►  replica
 *         ◄──────────────────── resync ──────────────────────
 *         ── full v4 ───────────────────────────────────────►
 */

/** A message that updates another actor's copy of a map, such as the BGP routes. It can be sent between threads. */
export interface StateUpdate<Header, Key, Value> {
  /** The actor that sent this update. After a restart, the actor has a new `uid` and numbers its updates from 1 again. */
  readonly owner: ActorRef<ResyncRequest>
  /** The name of the map that this update applies to, such as `bgp-routes`. One actor can own several maps. */
  readonly topic: string
  /** The version of the desired state that this incremental update applies to. Absent if the update is a full copy. */
  readonly baseVersion?: number
  readonly version: number
  /**
   * The settings that apply to all entries of the map that is copied between actors.
   * For example, a map of BGP routes has the list of BGP peers as its settings.
   * An incremental update omits the settings if they have not changed.
   */
  readonly header?: Header
  /** The map entries that changed, or all entries in a full update. An undefined value deletes the entry. */
  readonly entries: ReadonlyMap<Key, Value | undefined>
}

/** Asks the actor that owns a `DesiredState` to resend the whole map, because an update was missed. */
export interface ResyncRequest {
  readonly kind: "resync"
  readonly topic: string
}

/** A backup of a map that an actor publishes, such as the BGP routes. Its supervisor keeps it across restarts. */
export interface SavedDesiredState<Header, Key, Value> {
  readonly header: Header
  readonly entries: ReadonlyMap<Key, Value>
}

/** How often the owner of a replicated map sends its version number, so that actors with a copy notice a lost update. */
export const versionCheckIntervalMs = 10_000

/** A map, such as the BGP routes to advertise, that records its changes so that they can be sent to other actors. */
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

  /**
   * The settings that apply to all entries of the published map, such as the list of BGP peers for a map of routes.
   * Undefined until the map is first published or restored from a backup.
   */
  get header(): Header | undefined {
    return this.#header
  }

  /** True once the first version of this map has been prepared for sending to other actors. */
  get isPublished(): boolean {
    return this.#version > 0
  }

  /**
   * Sets a key, or deletes it if `value` is undefined. Do not mutate the value afterward.
   * Call `commit` before the current message handler returns.
   */
  set(key: Key, value: Value | undefined): void {
    if (isDeepStrictEqual(this.#entries.get(key), value)) return
    setOrDelete(this.#entries, key, value)
    this.#changes.set(key, value)
  }

  /**
   * Returns a message with the changes since the last call, or undefined if there are none.
   * @param header The settings that all entries share. Do not mutate them afterward.
   */
  commit(header: Header): StateUpdate<Header, Key, Value> | undefined {
    const entries = this.#changes
    const hasNewHeader = !isDeepStrictEqual(header, this.#header)
    if (this.isPublished && !hasNewHeader && entries.size === 0) return undefined
    if (hasNewHeader) this.#header = header
    this.#changes = new Map()
    const baseVersion = this.#version++
    // The first update contains all entries.
    if (baseVersion === 0) return this.fullUpdate()
    return omitUndefined({
      ...this.#origin,
      baseVersion,
      version: this.#version,
      header: hasNewHeader ? header : undefined,
      entries,
    })
  }

  /** Returns a message that contains all entries of this map, or undefined if the map is not initialized yet. */
  fullUpdate(): StateUpdate<Header, Key, Value> | undefined {
    if (this.#header === undefined) return undefined
    return { ...this.#origin, version: this.#version, header: this.#header, entries: new Map(this.#entries) }
  }

  /** Returns a message with only the current version number, so that actors that copy this map can detect a lost update. */
  versionCheck(): StateUpdate<Header, Key, Value> | undefined {
    if (!this.isPublished) return undefined
    return { ...this.#origin, baseVersion: this.#version, version: this.#version, entries: new Map() }
  }

  /** Loads the entries from a backup after an actor restart. Call it before the first `commit`. */
  restore({ header, entries }: SavedDesiredState<Header, Key, Value>): void {
    this.#header = header
    this.#entries = new Map(entries)
  }
}

/** A copy of the desired state that another actor publishes. Applying that actor's updates keeps the copy current. */
export class DesiredStateReplica<Header, Key, Value> {
  readonly #entries = new Map<Key, Value>()
  #header: Header | undefined
  #ownerUid: number | undefined
  #version: number | undefined
  #isResyncing = false

  get entries(): ReadonlyMap<Key, Value> {
    return this.#entries
  }

  /**
   * The settings that apply to all entries of the copied map, such as the list of BGP peers for a map of routes.
   * Undefined until the first full copy arrives from the actor that owns the map.
   */
  get header(): Header | undefined {
    return this.#header
  }

  /**
   * Applies an update message to this copy of a map. Returns the old values of the changed keys, or undefined if
   * nothing was applied.
   */
  apply(
    update: StateUpdate<Header, Key, Value>,
    context: Pick<ActorContext<never>, "send">,
  ): ReadonlyMap<Key, Value | undefined> | undefined {
    const { owner, topic, baseVersion, version, header, entries } = update
    const isFull = baseVersion === undefined
    const isVersionCheck = baseVersion === version
    if (!isFull && (owner.uid !== this.#ownerUid || baseVersion !== this.#version)) {
      // This replica missed an update, so ask the owner for a full copy.
      // Repeat the request at each periodic version check.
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

  /** Returns a backup of this map's entries and settings, or undefined if no data has arrived yet. */
  save(): SavedDesiredState<Header, Key, Value> | undefined {
    return this.#header === undefined ? undefined : { header: this.#header, entries: new Map(this.#entries) }
  }
}
