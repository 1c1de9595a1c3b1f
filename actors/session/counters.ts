import { messageType } from "../../protocols/bgp/iana.ts"
import type { BgpMessageCounts } from "./messages.ts"

/** Counts BGP messages by type, across all connections since the peer actor started. */
class BgpMessageCounter {
  readonly #byType = new Map<number, number>()
  #total = 0

  /** Counts an encoded message by the type in its header. */
  count(message: Uint8Array): void {
    const type = message[18] ?? 0
    this.#byType.set(type, (this.#byType.get(type) ?? 0) + 1)
    this.#total++
  }

  get counts(): BgpMessageCounts {
    const getCount = (type: number): number => this.#byType.get(type) ?? 0
    return {
      opens: getCount(messageType.open),
      updates: getCount(messageType.update),
      notifications: getCount(messageType.notification),
      keepalives: getCount(messageType.keepalive),
      routeRefreshes: getCount(messageType.routeRefresh),
      total: this.#total,
    }
  }
}

export interface MessageCounters {
  readonly sent: BgpMessageCounter
  readonly received: BgpMessageCounter
  /** Received messages that could not be decoded, and were skipped. */
  malformed: number
}

export const createMessageCounters = (): MessageCounters => ({
  sent: new BgpMessageCounter(),
  received: new BgpMessageCounter(),
  malformed: 0,
})
