import type { ClusterHandlers } from "../../config/cluster-api.ts"
import type { ClientLog } from "./log.ts"
import type { TopicNotification, WatchTopic } from "./topics.ts"

/**
 * Subscribes to topics: delivers the current state, then `synced`, then every change. No handler is called
 * synchronously, or after `stop`.
 */
export function subscribeToTopics(
  topics: readonly WatchTopic[],
  on: ClusterHandlers,
  server: string,
  log: ClientLog,
): { stop(): void } {
  let synced = false
  let stopped = false
  let connected: boolean | undefined

  // A handler that throws must not end the watch for the others.
  const call: (notification: TopicNotification) => void = (notification) => {
    if (stopped) return
    try {
      notification(on)
    } catch (error) {
      log.error("a handler of cluster changes failed", { error })
    }
  }

  function ready(): void {
    if (synced || stopped || !topics.every((topic) => topic.ready())) return
    synced = true
    call((on) => on.synced())
  }

  function connection(): void {
    const all = topics.flatMap((topic) => topic.connections())
    const lost = all.find((one) => one.kind === "lost")
    if (lost === undefined && all.some((one) => one.kind === "connecting")) return
    const now = lost === undefined
    if (connected === now) return
    connected = now
    call((on) => on.connection?.(now, lost?.reason ?? `connected to ${server}`))
  }

  const listener = { notify: call, ready, connection }
  queueMicrotask(() => {
    if (stopped) return
    for (const topic of topics) {
      for (const notification of topic.now()) call(notification)
      topic.listeners.add(listener)
    }
    connection()
    ready()
  })

  return {
    stop() {
      stopped = true
      for (const topic of topics) topic.listeners.delete(listener)
    },
  }
}
