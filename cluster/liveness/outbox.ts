import { countHeartbeatsPerFrame } from "../../protocols/heartbeat/frame.ts"
import type { Heartbeat } from "../../protocols/heartbeat/message.ts"
import { heartbeatBurstFrames, heartbeatFramesPerSecond } from "./settings.ts"
import type { SegmentEnvironment } from "./state.ts"

interface Queued {
  readonly message: Heartbeat
  readonly mac: string | undefined
}

const frameIntervalMs = 1000 / heartbeatFramesPerSecond
const maxQueued = 1024

/**
 * Limits a node's heartbeat frames on one segment with a token bucket. Messages that find no token wait for the next
 * one, and then share a frame. A frame for several recipients is a broadcast.
 */
export class HeartbeatOutbox {
  readonly #host: Pick<SegmentEnvironment, "nowMs" | "send" | "countDrop">
  readonly #queues = { high: new Map<string, Queued>(), normal: new Map<string, Queued>() }
  /** The time at which the token bucket was empty, or will be. It starts empty, so that restarts add no tokens. */
  #emptyMs: number

  constructor(host: Pick<SegmentEnvironment, "nowMs" | "send" | "countDrop">) {
    this.#host = host
    this.#emptyMs = host.nowMs()
  }

  /** When `flush` has to run next, or Infinity. */
  get dueMs(): number {
    return this.#queues.high.size + this.#queues.normal.size === 0 ? Infinity : this.#emptyMs + frameIntervalMs
  }

  /**
   * The time at which the token bucket is almost full. From then on, an optional message delays neither heartbeats nor
   * their retries.
   */
  get spareMs(): number {
    return this.#emptyMs + (heartbeatBurstFrames - 1) * frameIntervalMs
  }

  /** Sends a message to `mac`, or to all, now or with a later frame. Drops and counts it if the queue is full. */
  send(message: Heartbeat, mac: string | undefined, priority: "high" | "normal"): void {
    if (this.dueMs === Infinity && this.#takeToken()) return this.#host.send([message], mac)
    const queue = this.#queues[priority]
    // A retry replaces the message that still waits. The ack of a replayed ping does not.
    const key = `${message.kind} ${message.to || message.suspects[0]?.name} ${message.session}`
    const queued = queue.get(key)
    if (queued === undefined && queue.size >= maxQueued) this.#host.countDrop("heartbeat-queue-full")
    else if (queued === undefined || queued.message.sentMs <= message.sentMs) queue.set(key, { message, mac })
  }

  /** Sends waiting messages for as long as there are tokens. */
  flush(): void {
    while (this.dueMs < Infinity && this.#takeToken()) {
      const waiting = Object.values(this.#queues).flatMap((queue) =>
        Array.from(queue, ([key, queued]) => ({ queue, key, ...queued })),
      )
      const batch = waiting.slice(0, countHeartbeatsPerFrame(waiting.map(({ message }) => message)))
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
    this.#emptyMs = Math.max(this.#emptyMs, nowMs - heartbeatBurstFrames * frameIntervalMs) + frameIntervalMs
    return true
  }
}
