import { TokenBucket } from "../../common/token-bucket.ts"
import { countHeartbeatsPerFrame } from "../../protocols/heartbeat/frame.ts"
import type { Heartbeat } from "../../protocols/heartbeat/message.ts"
import { heartbeatBurstFrames, heartbeatFramesPerSecond } from "./settings.ts"
import type { SegmentEnvironment } from "./state.ts"

interface Queued {
  readonly message: Heartbeat
  readonly mac: string | undefined
}

const maxQueued = 1024

/** Limits the rate of heartbeat frames on one interface with a token bucket. Heartbeats over the limit wait in a queue. */
export class HeartbeatOutbox {
  readonly #host: Pick<SegmentEnvironment, "nowMs" | "send" | "countDrop">
  readonly #queues = { high: new Map<string, Queued>(), normal: new Map<string, Queued>() }
  readonly #bucket: TokenBucket

  constructor(host: Pick<SegmentEnvironment, "nowMs" | "send" | "countDrop">) {
    this.#host = host
    // Start with an empty token bucket, so that repeated restarts cannot exceed the heartbeat rate limit.
    this.#bucket = new TokenBucket(heartbeatBurstFrames, 1000 / heartbeatFramesPerSecond, host.nowMs())
  }

  /** The time at which `flush` must send the next queued heartbeat. Infinity if nothing is queued. */
  get dueMs(): number {
    return this.#queues.high.size + this.#queues.normal.size === 0 ? Infinity : this.#bucket.readyMs()
  }

  /** The earliest time at which a low-priority ping can be sent without delaying the regular heartbeats. */
  get spareMs(): number {
    return this.#bucket.readyMs(heartbeatBurstFrames - 1)
  }

  /** Sends a heartbeat to `mac`, or broadcasts it. Above the rate limit it is queued, or dropped if the queue is full. */
  send(message: Heartbeat, mac: string | undefined, priority: "high" | "normal"): void {
    if (this.dueMs === Infinity && this.#bucket.take(this.#host.nowMs())) return this.#host.send([message], mac)
    const queue = this.#queues[priority]
    // Queue only the newest heartbeat of each kind for each recipient.
    const key = `${message.kind} ${message.to || message.suspects[0]?.name} ${message.session}`
    const queued = queue.get(key)
    if (queued === undefined && queue.size >= maxQueued) this.#host.countDrop("heartbeat-queue-full")
    // Never replace a queued heartbeat with one that has an older timestamp, which may come from a replay attack.
    else if (queued === undefined || queued.message.sentMs <= message.sentMs) queue.set(key, { message, mac })
  }

  /** Sends queued heartbeats until the rate limit is reached. */
  flush(): void {
    while (this.dueMs < Infinity && this.#bucket.take(this.#host.nowMs())) {
      const waiting = Object.values(this.#queues).flatMap((queue) =>
        Array.from(queue, ([key, queued]) => ({ queue, key, ...queued })),
      )
      // Pack as many queued heartbeats as possible into one frame.
      // Broadcast the frame if they have different recipients.
      const batch = waiting.slice(0, countHeartbeatsPerFrame(waiting.map(({ message }) => message)))
      for (const { queue, key } of batch) queue.delete(key)
      const [mac, ...others] = new Set(batch.map((each) => each.mac))
      this.#host.send(
        batch.map(({ message }) => message),
        others.length === 0 ? mac : undefined,
      )
    }
  }
}
