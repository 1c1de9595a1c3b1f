import type { Log } from "../../../common/log.ts"
import type { ClusterHandlers } from "../../../config/cluster-api.ts"
import type { Deliver, ClusterChangeFeed } from "./change-feeds.ts"

/**
 * Subscribes to watched objects. The handlers get the current state, then a call of `synced`, and then every change. No handler
 * is called synchronously, or after `stop`.
 */
export function subscribeToFeeds(
  feeds: readonly ClusterChangeFeed[],
  handlers: ClusterHandlers,
  server: string,
  log: Log,
  /** Nothing is delivered before this promise resolves. */
  ready: Promise<void> = Promise.resolve(),
): { stop(): void } {
  let isSynced = false
  let isStopped = false
  let wasConnected: boolean | undefined

  // Log exceptions from a handler, so that the other handlers keep receiving watch events.
  const notify: (notification: Deliver) => void = (notification) => {
    if (isStopped) return
    try {
      notification(handlers)
    } catch (error) {
      log.error("a handler of Kubernetes watch events threw an error", { error })
    }
  }

  function onReady(): void {
    if (isSynced || isStopped || !feeds.every((feed) => feed.isReady())) return
    isSynced = true
    notify((on) => on.synced())
  }

  function onConnectionChange(): void {
    const states = feeds.flatMap((feed) => feed.getConnections())
    const lost = states.find((state) => state.kind === "lost")
    if (lost === undefined && states.some((state) => state.kind === "connecting")) return
    const isConnected = lost === undefined
    if (wasConnected === isConnected) return
    wasConnected = isConnected
    notify((on) => on.connection?.(isConnected, lost?.reason ?? `connected to ${server}`))
  }

  const listener = { notify, onReady, onConnectionChange }
  void ready.then(() => {
    if (isStopped) return
    for (const feed of feeds) {
      feed.flush?.()
      for (const notification of feed.replay()) notify(notification)
      feed.listeners.add(listener)
    }
    onConnectionChange()
    onReady()
  })

  return {
    stop() {
      isStopped = true
      for (const feed of feeds) feed.listeners.delete(listener)
    },
  }
}
