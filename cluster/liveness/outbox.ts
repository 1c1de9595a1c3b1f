import { countHeartbeatsThatFitInFrame } from "../../protocols/heartbeat/frame.ts"
import type { SpeakerHeartbeatMessage } from "../../protocols/heartbeat/message.ts"
import { heartbeatRateLimitBurstFrames, maxHeartbeatFramesPerSecond } from "./settings.ts"
import type { SpeakerLivenessMonitorEnvironment } from "./state.ts"

interface Queued {
  readonly message: SpeakerHeartbeatMessage
  readonly mac: string | undefined
}

const frameIntervalMs = 1000 / maxHeartbeatFramesPerSecond
const maxQueued = 1024

/**
 * A token bucket that limits how many Ethernet frames with heartbeats this node sends on one segment. Heartbeats over the limit
 * are queued, and later share one frame. That frame is a broadcast if it has several recipients.
 */
export class HeartbeatSendQueue {
  readonly #host: Pick<SpeakerLivenessMonitorEnvironment, "nowMs" | "send" | "countDrop">
  readonly #queues = { high: new Map<string, Queued>(), normal: new Map<string, Queued>() }
  /**
   * The state of the rate limit for heartbeat frames, stored as a time. For each frame interval that has passed since
   * this time, one frame may be sent, up to the maximum burst size.
   */
  #emptyMs: number

  constructor(host: Pick<SpeakerLivenessMonitorEnvironment, "nowMs" | "send" | "countDrop">) {
    this.#host = host
    // Start with no tokens, so that repeated restarts cannot exceed the rate limit.
    this.#emptyMs = host.nowMs()
  }

  /** The time at which `flush` must send the next queued heartbeat. Infinity if nothing is queued. */
  get dueMs(): number {
    return this.#queues.high.size + this.#queues.normal.size === 0 ? Infinity : this.#emptyMs + frameIntervalMs
  }

  /**
   * The earliest time at which the rate limit has room for a heartbeat ping that is not urgent. Such a ping waits so
   * that it does not delay the regular heartbeats.
   */
  get spareMs(): number {
    return this.#emptyMs + (heartbeatRateLimitBurstFrames - 1) * frameIntervalMs
  }

  /** Sends a heartbeat to `mac`, or broadcasts it. Above the rate limit it is queued, or dropped if the queue is full. */
  send(message: SpeakerHeartbeatMessage, mac: string | undefined, priority: "high" | "normal"): void {
    if (this.dueMs === Infinity && this.#takeToken()) return this.#host.send([message], mac)
    const queue = this.#queues[priority]
    // Queue only the newest heartbeat of each kind for each recipient.
    const key = `${message.kind} ${message.to || message.suspects[0]?.name} ${message.session}`
    const queued = queue.get(key)
    // A reply carries the send time of its ping, so the reply to a replayed old ping never replaces a newer reply.
    if (queued === undefined && queue.size >= maxQueued) this.#host.countDrop("heartbeat-queue-full")
    else if (queued === undefined || queued.message.sentMs <= message.sentMs) queue.set(key, { message, mac })
  }

  /** Sends queued heartbeats until the rate limit is reached. */
  flush(): void {
    while (this.dueMs < Infinity && this.#takeToken()) {
      const waiting = Object.values(this.#queues).flatMap((queue) =>
        Array.from(queue, ([key, queued]) => ({ queue, key, ...queued })),
      )
      const batch = waiting.slice(0, countHeartbeatsThatFitInFrame(waiting.map(({ message }) => message)))
      for (const { queue, key } of batch) queue.delete(key)
      const [mac, ...others] = new Set(batch.map((each) => each.mac))
      this.#host.send(
        batch.map(({ message }) => message),
        others.length === 0 ? mac : undefined,
      )
    }
  }

  #takeToken(): boolean {
    const nowMs = this.#host.nowMs()
    if (nowMs < this.#emptyMs + frameIntervalMs) return false
    this.#emptyMs = Math.max(this.#emptyMs, nowMs - heartbeatRateLimitBurstFrames * frameIntervalMs) + frameIntervalMs
    return true
  }
}
