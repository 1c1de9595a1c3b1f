import type { ObjectKey, KubeObject } from "./object.ts"

export interface StoreEvent {
  readonly revision: number
  readonly type: "ADDED" | "MODIFIED" | "DELETED"
  readonly key: ObjectKey
  readonly object: KubeObject
  /** The object before the change. Undefined for ADDED. */
  readonly old: KubeObject | undefined
}

/** Keeps recent events for watches that start at an old revision, and notifies subscribers of new ones. */
export class WatchCache {
  readonly #limit: number
  readonly #listeners = new Set<(event: StoreEvent) => void>()
  readonly #undelivered: StoreEvent[] = []
  #isDelivering = false
  #events: StoreEvent[] = []
  /** The watch events up to and including this revision have been discarded. */
  #compacted = 0

  constructor(limit: number) {
    this.#limit = Math.max(1, limit)
  }

  get compactedRevision(): number {
    return this.#compacted
  }

  append(event: StoreEvent): void {
    this.#events.push(event)
    // Drop old events in batches, because dropping one event at a time would copy the array each time.
    if (this.#events.length >= this.#limit * 2) this.#cut(this.#events.length - this.#limit)
    this.#undelivered.push(event)
    this.#deliver()
  }

  /** Delivers queued change events to the listeners in order. A change that a listener causes joins the end of the queue. */
  #deliver(): void {
    if (this.#isDelivering) return
    this.#isDelivering = true
    try {
      for (let event = this.#undelivered.shift(); event !== undefined; event = this.#undelivered.shift()) {
        for (const listener of this.#listeners) listener(event)
      }
    } finally {
      this.#isDelivering = false
    }
  }

  /** Returns the events after `revision`, or undefined if some were compacted. */
  listSince(revision: number): readonly StoreEvent[] | undefined {
    if (revision < this.#getOldestRevision()) return undefined
    let low = 0
    let high = this.#events.length
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#events[middle]?.revision ?? 0) <= revision) low = middle + 1
      else high = middle
    }
    return this.#events.slice(low)
  }

  /** Drops events up to `revision`. A watch that needs them gets 410 Expired. */
  compact(revision: number): void {
    this.#events = this.#events.filter((event) => event.revision > revision)
    this.#compacted = Math.max(this.#compacted, revision)
  }

  subscribe(listener: (event: StoreEvent) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Returns the oldest revision at which a watch can start. */
  #getOldestRevision(): number {
    const surplus = this.#events.length - this.#limit
    return surplus <= 0 ? this.#compacted : (this.#events[surplus - 1]?.revision ?? this.#compacted)
  }

  #cut(count: number): void {
    this.#compacted = this.#events[count - 1]?.revision ?? this.#compacted
    this.#events = this.#events.slice(count)
  }
}
