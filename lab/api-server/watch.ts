import { omitUndefined } from "../../common/omit-undefined.ts"
import type { JsonObject } from "../../kubernetes/schema/json.ts"
import type { StoreEvent } from "./history.ts"
import { type ServedKind, getApiVersion } from "./kinds/kind.ts"
import { parseSelectors, parseResourceVersion } from "./list.ts"
import type { KubeObject } from "./object.ts"
import { toServedVersion } from "./forms.ts"
import type { ObjectPredicate } from "./selectors.ts"
import { ApiError, badRequestError, expiredError, tooLargeVersionError } from "./status.ts"
import type { Store } from "./store.ts"

/** Receives the events of a watch. Each event is one JSON line, and `close` ends the response. */
interface WatchSink {
  send(event: { readonly type: string; readonly object: JsonObject }): void
  close(): void
}

/** Converts an object to the format that the watch client requested: the full object, a Table, or only the metadata. */
type WatchRenderer = (object: KubeObject, isFirst: boolean) => JsonObject

export interface WatchOptions {
  readonly store: Store
  readonly kind: ServedKind
  readonly namespace: string
  readonly query: URLSearchParams
  readonly render: WatchRenderer
  readonly bookmarkIntervalMs: number
  readonly sink: WatchSink
}

/**
 * Starts a watch and returns a function that stops it.
 * @throws {ApiError} for an invalid request, before any event is sent.
 */
export function serveWatch(options: WatchOptions): () => void {
  const { store, kind, namespace, query, sink } = options
  const matches = parseSelectors(kind, query)
  const from = parseResourceVersion(query)
  const allowsBookmarks = isTrue(query.get("allowWatchBookmarks"))
  const shouldSendInitialEvents = isTrue(query.get("sendInitialEvents"))
  const timeoutSeconds = parseTimeoutSeconds(query)
  checkInitialEvents(query)
  if (from !== undefined && from > store.revision) throw tooLargeVersionError(from, store.revision)

  let isFirst = true
  const send = (type: string, object: KubeObject) => {
    sink.send({ type, object: options.render(toServedVersion(kind, object), isFirst) })
    isFirst = false
  }

  const sendBookmark = (annotations?: Record<string, string>) => {
    const metadata = omitUndefined({ resourceVersion: String(store.revision), annotations })
    const object = { kind: kind.kind, apiVersion: getApiVersion(kind), metadata, ...(kind.isCustom ? {} : kind.empty) }
    sink.send({ type: "BOOKMARK", object: options.render(object, isFirst) })
    isFirst = false
  }

  const startsWithList = shouldSendInitialEvents || from === undefined || from === 0
  if (startsWithList) {
    for (const object of store.list(kind.storageKey, namespace)) if (matches(object)) send("ADDED", object)
    if (allowsBookmarks && (shouldSendInitialEvents || from === 0))
      sendBookmark({ "k8s.io/initial-events-end": "true" })
  } else {
    const missed = store.history.listSince(from)
    if (missed === undefined) {
      const oldest = store.history.compactedRevision
      sink.send({
        type: "ERROR",
        object: expiredError(`too old resource version: ${from} (${oldest})`).body,
      })
      sink.close()
      return () => undefined
    }
    for (const event of missed) relay(event, kind, namespace, matches, send)
  }

  const unsubscribe = store.history.subscribe((event) => relay(event, kind, namespace, matches, send))
  const timers: NodeJS.Timeout[] = []
  if (allowsBookmarks) timers.push(setInterval(sendBookmark, options.bookmarkIntervalMs))
  const stop = () => {
    unsubscribe()
    for (const timer of timers) clearTimeout(timer)
  }

  if (timeoutSeconds > 0) {
    const end = () => {
      stop()
      if (allowsBookmarks) sendBookmark()
      sink.close()
    }
    timers.push(setTimeout(end, timeoutSeconds * 1000))
  }
  return stop
}

function checkInitialEvents(query: URLSearchParams): void {
  if (query.has("sendInitialEvents") && query.get("resourceVersionMatch") !== "NotOlderThan") {
    throw new ApiError(
      422,
      "Invalid",
      'ListOptions.meta.k8s.io "" is invalid: resourceVersionMatch: Forbidden: sendInitialEvents requires setting resourceVersionMatch to NotOlderThan',
      { group: "meta.k8s.io", kind: "ListOptions" },
    )
  }
}

/**
 * Sends an object change to the watch client. If the object starts or stops matching the watch's selectors, the event type is
 * ADDED or DELETED.
 */
function relay(
  event: StoreEvent,
  kind: ServedKind,
  namespace: string,
  matches: ObjectPredicate,
  send: (type: string, object: KubeObject) => void,
): void {
  if (event.key.storageKey !== kind.storageKey) return
  if (namespace !== "" && event.key.namespace !== namespace) return
  const matchedBefore = event.old !== undefined && matches(event.old)
  const matchesNow = event.type !== "DELETED" && matches(event.object)
  if (matchesNow) send(matchedBefore ? "MODIFIED" : "ADDED", event.object)
  else if (matchedBefore) {
    // The object no longer matches the watch. Send a DELETED event with its last matching state and the new resourceVersion.
    const { resourceVersion } = event.object.metadata
    const previous = event.type === "DELETED" ? event.object : (event.old ?? event.object)
    send("DELETED", { ...previous, metadata: omitUndefined({ ...previous.metadata, resourceVersion }) })
  }
}

const isTrue = (text: string | null): boolean => text === "true" || text === "1"

/** Returns true if the query of a list request asks for a watch. */
export const isWatchQuery = (query: URLSearchParams): boolean => isTrue(query.get("watch"))

function parseTimeoutSeconds(query: URLSearchParams): number {
  const text = query.get("timeoutSeconds") ?? ""
  if (text === "") return 0
  if (!/^\d{1,7}$/.test(text))
    throw badRequestError(`timeoutSeconds: Invalid value: ${JSON.stringify(text)}: must be a number`)
  return Number(text)
}
