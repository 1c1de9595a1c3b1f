import { SecondaryIndex, setOrDelete, toCompact } from "../../../common/collections.ts"
import type { ClusterHandlers } from "../../../config/cluster-api.ts"
import type { ServiceKey } from "../../../config/objects.ts"
import type { ParsedEndpointSlice } from "./parse/endpoints.ts"
import type { InformerConnection, Informer } from "./informer.ts"
import type { Time } from "../connection/time.ts"

/**
 * A change feed for one group of watched Kubernetes objects. A subscriber first gets the current state, and then every change.
 */
export interface ClusterChangeFeed {
  isReady(): boolean
  getConnections(): readonly InformerConnection[]
  /** Returns the notifications that give a new subscriber the current state of the watched objects. */
  replay(): Iterable<Deliver>
  /** Delivers the changes that the feed is holding back. */
  flush?(): void
  listeners: Set<ChangeFeedListener>
}

/** A change of watched Kubernetes objects that awaits delivery. Call it with a subscriber's handlers to deliver it. */
export type Deliver = (handlers: ClusterHandlers) => void

interface ChangeFeedListener {
  notify(notification: Deliver): void
  onReady(): void
  onConnectionChange(): void
}

/** Creates a `ClusterChangeFeed` that sends one notification for each changed object of the informer. */
export function createObjectFeed<WatchedObject>(
  informer: Informer<WatchedObject>,
  createDeliveryCallback: (key: string, object: WatchedObject | undefined) => Deliver,
): ClusterChangeFeed {
  const feed: ClusterChangeFeed = {
    isReady: () => informer.isListed,
    getConnections: () => [informer.connection],
    replay: () => informer.values.entries().map(([key, object]) => createDeliveryCallback(key, object)),
    listeners: new Set(),
  }
  informer.listen({
    changed: (key, object) => notifyAll(feed, createDeliveryCallback(key, object)),
    listed: () => notifyReady(feed),
    restored: () => notifyAll(feed, (on) => on.restored?.()),
    connection: () => notifyConnectionChange(feed),
  })
  return feed
}

/**
 * Creates a `ClusterChangeFeed` for the endpoints of each Service, merged from all of the Service's
 * EndpointSlices. If `services` is set, only the Services in that informer are included.
 */
export function createEndpointsFeed(
  informer: Informer<ParsedEndpointSlice>,
  services?: Informer<unknown>,
): ClusterChangeFeed {
  const slicesByService = new SecondaryIndex<ServiceKey>()
  const serviceBySlice = new Map<string, ServiceKey>()
  const dirty = new Set<ServiceKey>()
  /** The Services whose endpoints were sent to listeners. A Service is removed when its last EndpointSlice is deleted. */
  const published = new Set<ServiceKey>()
  const feed: ClusterChangeFeed = {
    isReady: () => informer.isListed,
    getConnections: () => [informer.connection],
    replay: () => published.values().map(createDeliveryCallback),
    listeners: new Set(),
  }

  function createDeliveryCallback(key: ServiceKey): Deliver {
    const slices = slicesByService.get(key)
    const endpoints = toCompact(slices.flatMap((slice) => informer.values.get(slice)?.endpoints ?? []))
    return (on) => on.endpoints?.(key, { key, endpoints })
  }

  function indexSlice(slice: string, service: ServiceKey | undefined): void {
    const before = serviceBySlice.get(slice)
    const toList = (key: ServiceKey | undefined) => (key === undefined ? [] : [key])
    slicesByService.update(slice, toList(before), toList(service))
    setOrDelete(serviceBySlice, slice, service)
    for (const key of [...toList(before), ...toList(service)]) dirty.add(key)
  }

  function flush(): void {
    const keys = [...dirty]
    dirty.clear()
    for (const key of keys) if (published.has(key) || (services?.values.has(key) ?? true)) publish(key)
  }

  function publish(key: ServiceKey): void {
    if (slicesByService.get(key).length > 0) published.add(key)
    else published.delete(key)
    notifyAll(feed, createDeliveryCallback(key))
  }

  services?.listen({
    changed(key) {
      if (slicesByService.get(key).length > 0 && !published.has(key)) publish(key)
    },
  })
  informer.listen({
    changed(slice, parsed) {
      if (dirty.size === 0) queueMicrotask(flush)
      indexSlice(slice, parsed?.service)
    },
    listed() {
      flush()
      notifyReady(feed)
    },
    connection: () => notifyConnectionChange(feed),
  })
  return feed
}

// How long to wait for further changes before notifying subscribers. One `kubectl apply` often changes several kinds of objects
// within milliseconds.
const burstMs = 25

/**
 * Creates a feed that sends a full snapshot of the informers' caches after each burst of changes. The feed sends nothing until
 * every informer has listed its collection.
 */
export function createDebouncedFeed(
  informers: readonly Informer<unknown>[],
  createDeliveryCallback: () => Deliver,
  clock: Time,
): ClusterChangeFeed {
  let latest: Deliver | undefined
  let cancel: (() => void) | undefined
  const areAllListed = () => informers.every((informer) => informer.isListed)
  const feed: ClusterChangeFeed = {
    isReady: () => latest !== undefined,
    getConnections: () => informers.map((informer) => informer.connection),
    replay: () => (latest === undefined ? [] : [latest]),
    flush: () => cancel && flush(),
    listeners: new Set(),
  }

  function flush(): void {
    cancel?.()
    cancel = undefined
    latest = createDeliveryCallback()
    notifyAll(feed, latest)
  }

  for (const informer of informers)
    informer.listen({
      changed() {
        if (areAllListed() && latest !== undefined) cancel ??= clock.after(burstMs, flush)
      },
      listed() {
        if (!areAllListed()) return
        flush()
        notifyReady(feed)
      },
      connection: () => notifyConnectionChange(feed),
    })
  // The informers are shared and may already have finished their initial lists. In that case, take the current state now.
  if (areAllListed()) latest = createDeliveryCallback()
  return feed
}

function notifyAll(feed: ClusterChangeFeed, notification: Deliver): void {
  for (const listener of feed.listeners) listener.notify(notification)
}
function notifyReady(feed: ClusterChangeFeed): void {
  for (const listener of feed.listeners) listener.onReady()
}
function notifyConnectionChange(feed: ClusterChangeFeed): void {
  for (const listener of feed.listeners) listener.onConnectionChange()
}
