import type { StoreEvent } from "./history.ts"
import type { ObjectKey } from "./object.ts"
import type { Store } from "./store.ts"

const EVENTS = "/events"

/** Deletes Kubernetes Events that exceed the age or count limit. It runs when an Event is created. */
export class EventExpiry {
  readonly #store: Store
  readonly #nowMs: () => number
  readonly #limits: { readonly seconds: number; readonly count: number }
  /** The Kubernetes Events that are waiting to expire, oldest first. Some may already have been deleted. */
  #queue: { readonly key: ObjectKey; readonly uid: string | undefined; readonly untilMs: number }[] = []

  constructor(store: Store, nowMs: () => number, limits: { readonly seconds: number; readonly count: number }) {
    this.#store = store
    this.#nowMs = nowMs
    this.#limits = limits
  }

  observe(event: StoreEvent): void {
    if (event.key.storageKey !== EVENTS || event.type !== "ADDED") return
    this.#enqueue(event.key, event.object.metadata.uid)
    const now = this.#nowMs()
    let ended = 0
    for (const entry of this.#queue) {
      if (entry.untilMs > now && this.#queue.length - ended <= this.#limits.count) break
      ended++
      if (this.#store.get(entry.key)?.metadata.uid === entry.uid) this.#store.remove(entry.key)
    }
    if (ended > 0) this.#queue = this.#queue.slice(ended)
  }

  #enqueue(key: ObjectKey, uid: string | undefined): void {
    this.#queue.push({ key, uid, untilMs: this.#nowMs() + this.#limits.seconds * 1000 })
  }
}
