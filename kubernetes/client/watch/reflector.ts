import { type Backoff, computeBackoffMs } from "../../../common/backoff.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { ApiRequest, ApiClient } from "../connection/api-client.ts"
import type { Collection } from "../connection/collections.ts"
import { getResourceVersion, isVersionAtLeast } from "../connection/metadata.ts"
import { type ObjectCache, type CacheEntry, createObjectCache, getCacheKey } from "./object-cache.ts"
import type { ApiFailure } from "../connection/failure.ts"
import { isObject, asNumber, getObjectAt, parseJson, asString, asObjectArray } from "../../../common/json.ts"
import { readLines } from "./lines.ts"
import { isFailoverError } from "../connection/shared-connection.ts"
import { apiBackoff, sleep, type Time, urgentBackoff } from "../connection/time.ts"
import type { ListMeta, ObjectOf } from "../../objects.ts"

/*
 * A watch is renewed after 5 to 10 minutes. After an error, the wait grows from 0.25 s to 12 s, and honors `Retry-After`. It
 * grows only to 4 s if the server is unreachable, and to 30 s for a missing CRD, an expired list or a 429.
 *
 * etcd may have been restored, so an outage is followed by a new list. At other times, the resourceVersion must not
 * decrease.
 */

export interface ReflectorEvents<T> {
  /** An object was added, changed or deleted. `value` is undefined if it was deleted. */
  changed(key: string, value: T | undefined): void
  /** Called each time a complete list has been applied to the cache. The cache is usable after the first call. */
  listed(): void
  /** Called before the changes of a list that goes back in time, as after a restore of etcd. */
  restored(): void
  connected(): void
  disconnected(reason: string): void
  /** Called if the watched resource's CRD is not installed. The cache counts as empty, and the list request is retried. */
  missing(): void
  /** Called if RBAC allows `list` but not `watch`. The reflector then polls the collection every minute. */
  unwatchable(reason: string): void
}

export interface ReflectorOptions<T, Kind extends string = string> {
  readonly cluster: ApiClient
  readonly collection: Collection<Kind>
  /** Converts an object to the cached value. Returns undefined to ignore the object. */
  readonly keep: (object: ObjectOf<Kind>, previous: T | undefined) => T | undefined
  /** While this returns true, no watch resumes, and a list is held back for `maxHoldMs` at most. */
  readonly mustWait?: (() => boolean) | undefined
  readonly on: ReflectorEvents<T>
  readonly time: Time
}

/** The result of one list or watch. */
type Outcome =
  | { readonly kind: "listed" }
  /** The watch ended. It counts as healthy if it delivered an event or lasted for `healthyMs`. */
  | { readonly kind: "ended"; readonly isHealthy: boolean }
  /** 410 Gone: the resourceVersion or the continue token is too old. */
  | { readonly kind: "expired" }
  | { readonly kind: "missing" }
  | { readonly kind: "unwatchable"; readonly reason: string }
  | { readonly kind: "unreachable"; readonly reason: string }
  | { readonly kind: "failed"; readonly reason: string; readonly retryAfterMs?: number; readonly isOverloaded?: true }

/**
 * The number of objects per page of a list request. Smaller pages would cause more traffic, because the API server compresses
 * only responses above 128 KiB.
 */
const pageSize = 500
/** A watch that is idle for this long is reopened. A healthy one receives a bookmark about once a minute. */
const idleTimeoutMs = 90_000
const healthyMs = 5_000
const pollMs = 60_000
/** Longer than the back-off of another reflector. */
const maxHoldMs = 40_000
/** A server that is down is not burdened by retries, and its return must be noticed soon. */
const reconnectBackoff = { ...apiBackoff, maxMs: 4_000 }

/** Caches one collection by list and watch, like client-go's Reflector. Starts at once. Errors never clear the cache. */
export class Reflector<T, Kind extends string = string> {
  readonly #cluster: ApiClient
  readonly #collection: Collection
  readonly #on: ReflectorEvents<T>
  readonly #time: Time
  readonly #mustWait: () => boolean
  readonly #cache: ObjectCache<T>
  readonly #stopped = new AbortController()
  readonly #finished: Promise<void>
  /** The resourceVersion at which the next watch starts. Undefined if a list is needed first. */
  #resourceVersion: string | undefined
  /** The resourceVersion up to which the cache has seen every change. Empty before the first list. */
  #seenVersion = ""
  #listedMs: number | undefined
  /** False after a continue token has expired. The next list is then requested without pagination. */
  #isPaginated = true
  /** True if the API server has accepted a watch request, and has not rejected one with 403 Forbidden since then. */
  #mayWatch = false
  #failures = 0
  /** Counted apart from `#failures`, because a server that starts refuses the first requests. */
  #reconnects = 0
  /** The callers of `relist` that are waiting for the next list request to start. */
  #waiters: readonly (() => void)[] = []
  #currentWatch: AbortController | undefined

  constructor({ cluster, collection, keep, mustWait = () => false, on, time }: ReflectorOptions<T, Kind>) {
    this.#cluster = cluster
    this.#collection = collection
    this.#on = on
    this.#time = time
    this.#mustWait = mustWait
    this.#cache = createObjectCache(keep as ReflectorOptions<T>["keep"], (key, value) => on.changed(key, value))
    this.#finished = this.#run()
  }

  /** The cached values by `namespace/name`, or by name for cluster-scoped objects. */
  get values(): ReadonlyMap<string, T> {
    return this.#cache.values
  }

  /** Lists the collection again. Resolves when the cache has been updated from a list request that started after this call. */
  relist(): Promise<void> {
    const listed = Promise.withResolvers<void>()
    this.#waiters = [...this.#waiters, listed.resolve]
    this.#currentWatch?.abort()
    return listed.promise
  }

  /** Aborts the open request, and resolves when it has ended. */
  async stop(): Promise<void> {
    this.#stopped.abort()
    await this.#finished
  }

  async #run(): Promise<void> {
    let outcome: Outcome | undefined
    while (!this.#stopped.signal.aborted) {
      const from = this.#waiters.length > 0 ? undefined : this.#resourceVersion
      outcome = await (from === undefined ? this.#listAndNotify() : this.#watch(from, outcome?.kind !== "listed"))
      if (!this.#stopped.signal.aborted) await this.#handle(outcome)
    }
  }

  async #handle(outcome: Outcome): Promise<void> {
    const on = this.#on
    switch (outcome.kind) {
      case "listed":
        return
      case "ended":
        return outcome.isHealthy ? undefined : this.#backOff(urgentBackoff)
      case "expired": {
        const isTooShort = this.#listedMs !== undefined && this.#time.monotonicMs() - this.#listedMs < healthyMs
        this.#isPaginated = this.#resourceVersion !== undefined
        this.#resourceVersion = undefined
        return isTooShort || !this.#isPaginated ? this.#backOff() : undefined
      }
      case "missing":
        on.connected()
        // Treat a CRD that is missing at startup as an empty list of objects.
        if (this.#listedMs === undefined) on.listed()
        // The cache needs no cleanup: when a CRD is deleted, the watch reports the deletion of each of its objects.
        on.missing()
        this.#resourceVersion = undefined
        return this.#backOff()
      case "unwatchable":
        on.unwatchable(outcome.reason)
        on.connected()
        this.#resourceVersion = undefined
        return sleep(this.#time, pollMs * (0.8 + 0.4 * this.#time.random()), this.#stopped.signal)
      case "unreachable": {
        on.disconnected(outcome.reason)
        const delayMs = computeBackoffMs(reconnectBackoff, this.#reconnects++, this.#time.random())
        return sleep(this.#time, delayMs, this.#stopped.signal)
      }
      case "failed":
        on.disconnected(outcome.reason)
        return this.#backOff(outcome.isOverloaded ? apiBackoff : urgentBackoff, outcome.retryAfterMs)
      default:
        outcome satisfies never
    }
  }

  #backOff(backoff: Backoff = apiBackoff, minMs = 0): Promise<void> {
    const delayMs = Math.max(minMs, computeBackoffMs(backoff, this.#failures++, this.#time.random()))
    return sleep(this.#time, delayMs, this.#stopped.signal)
  }

  #fail(reason: string, retryAfterMs?: number, isOverloaded?: true): Outcome {
    return omitUndefined({
      kind: "failed",
      reason: `${this.#collection.resource}: ${reason}`,
      retryAfterMs,
      isOverloaded,
    })
  }

  #toOutcome(error: ApiFailure): Outcome {
    if (error.kind === "unreachable")
      return { kind: "unreachable", reason: `${this.#collection.resource}: ${error.message}` }
    if (error.status === 410) return { kind: "expired" }
    if (error.status === 404) return { kind: "missing" }
    return this.#fail(error.message, error.retryAfterMs, error.status === 429 || undefined)
  }

  #buildRequest(verb: "list" | "watch", query: ApiRequest["query"], signal: AbortSignal): ApiRequest {
    const { path, resource, labelSelector, fieldSelector } = this.#collection
    return { verb, path, resource, query: { labelSelector, fieldSelector, ...query }, signal }
  }

  async #listAndNotify(): Promise<Outcome> {
    const waiters = this.#waiters
    this.#waiters = []
    const outcome = await this.#list()
    if (outcome.kind === "listed" || outcome.kind === "missing") for (const resolve of waiters) resolve()
    else this.#waiters = [...waiters, ...this.#waiters]
    return outcome
  }

  /** Lists the collection and updates the cache after the last page. Each page is converted on arrival, to save memory. */
  async #list(): Promise<Outcome> {
    const entries = new Map<string, CacheEntry<T>>()
    let next: string | undefined
    let version = ""
    do {
      const query = { limit: this.#isPaginated ? pageSize : undefined, continue: next }
      const page = await this.#cluster.request({
        ...this.#buildRequest("list", query, this.#stopped.signal),
        timeoutMs: 60_000,
      })
      if (!page.ok) return this.#toOutcome(page.error)
      const { items, metadata }: { items?: unknown; metadata?: ListMeta } = getObjectAt(page.value)
      version = asString(metadata?.resourceVersion)
      // Some servers encode an empty list as null.
      if (version === "" || !(Array.isArray(items) || items === null))
        return this.#fail("the API server returned a malformed list")
      for (const item of asObjectArray(items)) {
        const key = getCacheKey(item)
        if (key !== undefined) entries.set(key, this.#cache.convert(key, item))
      }
      next = asString(metadata?.continue) || undefined
    } while (next !== undefined)

    for (let heldMs = 0; heldMs < maxHoldMs && this.#mustWait(); heldMs += 100)
      await sleep(this.#time, 100, this.#stopped.signal)
    if (this.#isRestored(version, entries)) this.#on.restored()
    this.#isPaginated = true
    this.#resourceVersion = this.#seenVersion = version
    this.#listedMs = this.#time.monotonicMs()
    this.#on.connected()
    this.#cache.replace(entries)
    this.#on.listed()
    return { kind: "listed" }
  }

  /**
   * Returns true if a list contradicts what the cache has seen. The list's own version does not always tell, because a restored
   * etcd may have passed the old one. Then an object gives it away that is old, and yet new to the cache.
   */
  #isRestored(listVersion: string, entries: ReadonlyMap<string, CacheEntry<T>>): boolean {
    const isRevived = ([key, { version, value }]: [string, CacheEntry<T>]) =>
      value !== undefined && version !== this.#cache.getVersion(key) && isVersionAtLeast(this.#seenVersion, version)
    return !isVersionAtLeast(listVersion, this.#seenVersion) || entries.entries().some(isRevived)
  }

  async #watch(from: string, isResumed: boolean): Promise<Outcome> {
    const watch = new AbortController()
    this.#currentWatch = watch
    const signal = AbortSignal.any([this.#stopped.signal, watch.signal])
    // Jitter keeps the watches of many clients from ending together.
    const timeoutSeconds = 300 + Math.floor(this.#time.random() * 301)
    const query = { watch: true, allowWatchBookmarks: true, resourceVersion: from, timeoutSeconds }
    const opened = await this.#cluster.open(this.#buildRequest("watch", query, signal))
    if (!opened.ok)
      return watch.signal.aborted ? { kind: "ended", isHealthy: true } : this.#handleWatchFailure(opened.error)
    this.#mayWatch = true
    // A list takes the place of this watch, because only a list can be held back without blocking the shared connection.
    if (isResumed && this.#mustWait()) {
      void this.relist()
      return { kind: "ended", isHealthy: true }
    }
    this.#on.connected()
    const ended = new AbortController()
    if (isResumed) void this.#detectRollback(from, ended.signal)
    try {
      return await this.#readEvents(opened.value, watch)
    } finally {
      ended.abort()
    }
  }

  #handleWatchFailure(error: ApiFailure): Outcome {
    // List again after an outage, because etcd may have been restored from a backup, which invalidates the last resourceVersion.
    // Also list again after status 504, which the API server sends for a resourceVersion that is newer than its own.
    if (error.kind === "unreachable" || error.status === 504) this.#resourceVersion = undefined
    else if (error.status === 403) {
      // Treat the resource as unwatchable. For some resources, MetalLB's RBAC roles allow `list` but not `watch`.
      if (!this.#mayWatch) return { kind: "unwatchable", reason: error.message }
      // This watch was allowed before, so the 403 may be temporary: a restarted API server denies all requests until it has
      // loaded the RBAC roles. Start over with a list. If the list succeeds and the watch is denied again, the denial is real.
      this.#mayWatch = false
      this.#resourceVersion = undefined
    }
    return this.#toOutcome(error)
  }

  /**
   * Relists if the API server's resourceVersion has gone backward, as after an etcd restore. A watch would just receive no
   * events. This check runs concurrently with the watch, because the check can block during an etcd election.
   */
  async #detectRollback(from: string, signal: AbortSignal): Promise<void> {
    for (let failures = 0; !signal.aborted; failures++) {
      const page = await this.#cluster.request(
        this.#buildRequest("list", { limit: 1, labelSelector: undefined }, signal),
      )
      if (page.ok) {
        const current = getResourceVersion(getObjectAt(page.value))
        if (signal.aborted || !(Number.parseInt(current, 10) < Number(from))) return
        this.#on.disconnected(`${this.#collection.resource}: the resourceVersion went back from ${from} to ${current}`)
        return this.relist()
      }
      await sleep(this.#time, computeBackoffMs(urgentBackoff, failures, this.#time.random()), signal)
    }
  }

  async #readEvents(stream: AsyncIterable<Uint8Array>, watch: AbortController): Promise<Outcome> {
    const openedMs = this.#time.monotonicMs()
    let hasEvents = false
    const isHealthy = () => hasEvents || this.#time.monotonicMs() - openedMs > healthyMs
    let cancelIdleTimer = () => {}
    const restartIdleTimer = () => {
      cancelIdleTimer()
      cancelIdleTimer = this.#time.after(idleTimeoutMs, () => watch.abort())
    }
    try {
      restartIdleTimer()
      for await (const line of readLines(stream, restartIdleTimer)) {
        const outcome = this.#applyEvent(parseJson(line))
        if (outcome !== undefined) return outcome
        hasEvents = true
      }
      return { kind: "ended", isHealthy: isHealthy() }
    } catch (error) {
      // This client aborted the watch or replaced its connection. The watch restarts at once from the last resourceVersion, so no
      // event is lost.
      if (watch.signal.aborted || isFailoverError(error)) return { kind: "ended", isHealthy: true }
      return this.#fail(`the watch connection to ${this.#cluster.server} broke`)
    } finally {
      cancelIdleTimer()
      if (isHealthy()) this.#failures = this.#reconnects = 0
    }
  }

  /** Applies a watch event to the cache. Returns an outcome only if the event ends the watch. */
  #applyEvent(event: unknown): Outcome | undefined {
    const failMalformed = () => this.#fail("the API server sent a malformed watch event")
    if (!isObject(event)) return failMalformed()
    const object = getObjectAt(event, "object")
    if (event["type"] === "ERROR") {
      const status = asNumber(object["code"])
      if (status === 504) this.#resourceVersion = undefined
      return status === 410 ? { kind: "expired" } : this.#fail(asString(object["message"]) || `status ${status}`)
    }
    const version = getResourceVersion(object)
    const key = getCacheKey(object)
    if (version === "") return failMalformed()
    if (event["type"] !== "BOOKMARK") {
      if (key === undefined) return failMalformed()
      if (event["type"] === "ADDED" || event["type"] === "MODIFIED") this.#cache.put(key, object)
      else if (event["type"] === "DELETED") this.#cache.remove(key)
      else return failMalformed()
    }
    this.#resourceVersion = this.#seenVersion = version
    return undefined
  }
}
